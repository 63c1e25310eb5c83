// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
)

// reset resets this node for a reason that outlives it.
func (w *Witness) reset(why string) {
	if w.ResetFor != nil {
		w.ResetFor(why)
		return
	}
	if w.Note != "" {
		if err := reset.Keep(w.Note, why); err != nil {
			w.Log.Warnf("the reason of the reset is not kept: %v", err)
		}
	}
	w.Reset()
}

// recall logs why this node has reset itself before it came up.
func (w *Witness) recall() {
	if w.Note == "" {
		return
	}
	news, err := reset.News(w.Note)
	for _, r := range news {
		w.Log.Warn(logtext.HasReset.With(r.Time.Local().Format(time.DateTime), r.Why))
	}
	if err != nil {
		w.Log.Warnf("read why this node has reset itself: %v", err)
	}
}
