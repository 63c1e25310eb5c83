// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"encoding/json"
	"testing"
)

// TestReleasedOlderClinit: clbuild compares the note of another node with its own OlderClinit. That node may run
// version 0.6.0, so never change this text.
func TestReleasedOlderClinit(t *testing.T) {
	const released = `{"What": "its older clinit does not understand the setting service, or an address without its length or interface",
		"Fix": "upgrade o2cb there, and type there: systemctl restart clinit", "Error": true, "Blocks": true}`
	var note Note
	if err := json.Unmarshal([]byte(released), &note); err != nil || note != OlderClinit {
		t.Errorf("clbuild --force does not recognise the note %q: %v", note, err)
	}
}
