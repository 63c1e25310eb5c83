// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/reexec"
)

// take takes a lease that is free, and writes into its file who has it.
func (a *agent) take(o order) (answer, error) {
	dir, err := a.domain.enterAgain()
	if err != nil {
		return answer{}, err
	}
	defer a.domain.exit(dir)
	var name lockName
	name.set(string(o.Name))
	files, owner, err := a.open(dir, &name)
	if err != nil {
		return answer{Found: owner}, err
	}
	r := answer{files: files}
	if r.Found, err = signatureIn(files[0]); err == nil {
		if dir.threads == nil && r.Found != nil && bytes.Equal(r.Found, o.Refuser) {
			reexec.Close(files)
			return answer{Found: r.Found}, errStays
		}
		err = writeSignature(files[0], a.signature(o))
	}
	if err == nil && dir.threads == nil {
		err = setSpan(files[0], span(unix.F_WRLCK, 0, signedByte, 1))
	}
	if err != nil {
		reexec.Close(files)
		return answer{}, err
	}
	r.Left = a.left(r.Found)
	return r, nil
}

// errStays is why a candidate in a plain directory does not get the lease of a process that has died.
// A plain directory plays a cluster: a candidate whom the living owner has refused is on another node
// of it, and one who comes after the owner's death is on his.
var errStays = fmt.Errorf("%w: the lease stays with the node of a process that has ended without Resign; see LeaseOptions.PassOn", ErrBusy)

// open opens the file of a lease under a mark of its own. What is refused leaves the file
// there: creating it again asks all nodes, of which one may be dying. In a plain directory it returns
// the signature of the owner who refuses.
func (a *agent) open(dir *directory, name *lockName) (files []int, owner []byte, err error) {
	if dir.threads == nil {
		return openPlainLease(dir, name)
	}
	if dir.marks == nil {
		return nil, nil, fmt.Errorf("%w: leases need %s", errors.ErrUnsupported, marksDirectory)
	}
	own, err := dir.marks.open()
	if err != nil {
		return nil, nil, err
	}
	if setSpan(own, span(unix.F_WRLCK, placeOf(name), markByte, 1)) != nil {
		_ = dlmfs.Close(own)
		return nil, nil, errMarked
	}
	fd, _, err := dlmfs.Take(dir.fd, &name[0], Exclusive.access()|unix.O_NONBLOCK)
	if err == nil {
		// To the kernel all processes of a node are one, and a container has other marks.
		if flock(fd, Exclusive, unix.LOCK_NB) == nil {
			return []int{fd, own}, nil, nil
		}
		reexec.Close([]int{fd, own})
		return nil, nil, errMarked
	}
	_ = dlmfs.Close(own)
	if err == unix.ETXTBSY || err == unix.EAGAIN {
		return nil, nil, fmt.Errorf("%w: another node has the lease (%w)", ErrBusy, err)
	}
	return nil, nil, fmt.Errorf("open: %w", err)
}

// The bytes of a lease's file that are locked in a plain directory.
const (
	ownedByte  = 0 // by the owner, and by a candidate that looks whether the lease is free
	signedByte = 1 // by the owner, while the file has the owner's signature
)

// openPlainLease is open without a cluster. Whether the lease is owned can be asked there
// without taking it.
func openPlainLease(dir *directory, name *lockName) (files []int, owner []byte, err error) {
	for {
		fd, _, err := dlmfs.Take(dir.fd, &name[0], Exclusive.access())
		if err != nil {
			return nil, nil, fmt.Errorf("open: %w", err)
		}
		if setSpan(fd, span(unix.F_WRLCK, 0, ownedByte, 1)) != nil {
			defer dlmfs.Close(fd)
			signed := func() bool { return taken(fd, span(unix.F_WRLCK, 0, signedByte, 1)) }
			before := signed()
			owner, err := signatureIn(fd)
			if !before || !signed() {
				owner = nil // another candidate is looking, and this is what a dead owner has left
			}
			return nil, owner, errors.Join(errMarked, err)
		}
		err = checkLinked(fd, dir.shared)
		if err == nil {
			return []int{fd}, nil, nil
		}
		if _ = dlmfs.Close(fd); err != errUnlinked {
			return nil, nil, err
		}
	}
}

// A signature is in the file of a lease while it is owned: a magic byte, the number of the
// process, the boot of its node, whether the lease passes on with the end of the process, and a
// random number, which tells one ownership from the next.
const (
	signatureMagic  = 0xd2
	signatureBoot   = 5
	signaturePassOn = 48
	signatureRandom = 49
)

func (a *agent) signature(o order) []byte {
	block := make([]byte, dlmfs.BlockSize)
	block[0] = signatureMagic
	binary.LittleEndian.PutUint32(block[1:], uint32(o.PID))
	copy(block[signatureBoot:signaturePassOn], a.boot)
	if o.PassOn {
		block[signaturePassOn] = 1
	}
	_, _ = rand.Read(block[signatureRandom:]) // it never fails
	return block
}

// signatureIn returns the signature of an owner who has left something, or nil.
func signatureIn(fd int) ([]byte, error) {
	block, err := dlmfs.ReadBlock(fd)
	if err != nil || block[0] != signatureMagic || block[signaturePassOn] != 0 {
		return nil, err
	}
	return block, nil
}

// writeSignature writes a signature; nil is that of nobody.
func writeSignature(fd int, signature []byte) error {
	block := make([]byte, dlmfs.BlockSize)
	copy(block, signature)
	return dlmfs.WriteBlock(fd, block)
}

// left returns what the owner has left whose signature was found.
func (a *agent) left(found []byte) Left {
	switch {
	case found == nil:
		return LeftNothing
	case bytes.HasPrefix(found[signatureBoot:], []byte(a.boot)):
		return LeftProcesses
	}
	return LeftElsewhere
}

// drop removes the file of a lease that was closed, so that every node has it at once.
func (a *agent) drop(ctx context.Context, name string) error {
	dir, err := a.domain.enterAgain()
	if err != nil {
		return err
	}
	defer a.domain.exit(dir)
	if dir.threads == nil {
		return nil // nobody caches a plain file
	}
	for {
		err := a.domain.unlink(dir, name, Exclusive)
		if !errors.Is(err, ErrInUse) || ctx.Err() != nil {
			return err
		}
		time.Sleep(lastPause) // a child that was being started has a copy until its exec
	}
}
