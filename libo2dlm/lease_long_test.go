// SPDX-License-Identifier: Apache-2.0

package libo2dlm_test

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

func TestLongInfo(t *testing.T) {
	d, err := libo2dlm.Join(t.Context(), "shop", &libo2dlm.JoinOptions{SingleNode: true, Mount: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	err = d.Lease("mailer", nil).Run(t.Context(), make([]byte, 59), nil)
	if !errors.Is(err, unix.ENOSPC) || !strings.HasSuffix(err.Error(), ": the owner's info is too long: it has 59 bytes, and the limit is 48") {
		t.Error(err)
	}
}
