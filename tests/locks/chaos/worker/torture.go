// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
)

// round is the number of turns after which a program waits for the others.
const round = 100

// torture DOMAIN LOCK TIMES PROGRAMS does what testdata/torture.c does, with this library:
// it takes the lock so many times and adds one to the number in its raw value
// block, which is the number of turns that everybody has had.
func torture(args []string) error {
	times, err := strconv.Atoi(args[2])
	if err != nil {
		return err
	}
	programs, err := strconv.Atoi(args[3])
	if err != nil {
		return err
	}
	ctx := context.Background()
	d, err := libo2dlm.Join(ctx, args[0], &libo2dlm.JoinOptions{ExclusiveOnly: true}) // C programs know no gate
	if err != nil {
		return err
	}
	for own := 0; own < times; {
		h, err := d.Lock(ctx, args[1], libo2dlm.Exclusive)
		if err != nil {
			return err
		}
		turn, err := addOne(h, uint64(own/round*round*programs))
		if err != nil {
			return err
		}
		if err := h.Release(); err != nil {
			return err
		}
		if turn == 0 {
			time.Sleep(time.Millisecond)
			continue
		}
		own++
		fmt.Println(turn)
	}
	fmt.Println("done")
	for {
		if _, err := os.Stat("/tmp/leave"); err == nil {
			return d.Close()
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// addOne adds one to the number in the value block, as the machine stores it. If the number is
// below least, it changes nothing and returns 0.
func addOne(h *libo2dlm.Hold, least uint64) (uint64, error) {
	block, err := h.RawValue()
	if err != nil || binary.NativeEndian.Uint64(block) < least {
		return 0, err
	}
	turn := binary.NativeEndian.Uint64(block) + 1
	return turn, h.SetRawValue(binary.NativeEndian.AppendUint64(nil, turn))
}
