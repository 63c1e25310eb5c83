// SPDX-License-Identifier: Apache-2.0

package nbdserver

import "golang.org/x/sys/unix"

// large is the size from which a read always gets a goroutine, and a write starts its own writeback.
// Smaller requests are faster in batches.
const large = 128 << 10

// start begins a request. If it has finished at once, the caller sends the reply. Otherwise a goroutine does.
func (c *conn) start(j *job) (finished bool) {
	disk := c.server.config.Disk
	switch {
	case j.code != 0, j.command == cmdRead && j.length < large && disk.readCached(j.data, int64(j.offset)):
		return true
	case j.command == cmdRead:
		go func() {
			c.read(j)
			c.reply(j)
		}()
	case j.command == cmdFlush:
		go func() {
			j.code = c.server.diskResult(j.request, disk.flush())
			c.reply(j)
		}()
	default:
		place := disk.enqueue(j.request)
		go func() {
			c.modify(j, place)
			c.reply(j)
		}()
	}
	return false
}

// enterDisk waits for a slot. It returns false if the connection was closed.
func (c *conn) enterDisk() bool {
	select {
	case c.server.diskSlots <- struct{}{}:
		return true
	case <-c.ctx.Done():
		return false
	}
}

func (c *conn) leaveDisk() { <-c.server.diskSlots }

// read runs a read. If it drops the request, the connection is closed.
func (c *conn) read(j *job) {
	if c.enterDisk() {
		j.code = c.server.diskResult(j.request, c.server.config.Disk.read(j.data, int64(j.offset)))
		c.leaveDisk()
	}
}

// modify runs a write, a trim or a write-zeroes. If it drops the request, the connection is closed, and so
// no reply is sent.
func (c *conn) modify(j *job, place *span) {
	disk := c.server.config.Disk
	if !place.wait(c.ctx.Done()) || !c.enterDisk() {
		disk.ranges.unlock(place)
		return
	}
	if !c.beginWrite(j, place) {
		c.leaveDisk()
		disk.ranges.unlock(place)
		return
	}
	defer c.endWrite()
	mark := disk.syncer.mark()
	err := disk.apply(j)
	c.leaveDisk()
	if err == nil && mark != 0 && !disk.direct { // once a sync has failed, also with the option cache
		j.code = c.server.diskResult(j.request, c.syncAndVerify(j, mark))
		disk.ranges.unlock(place)
		return
	}
	disk.ranges.unlock(place)
	if j.cost > 0 { // a part does not own its buffer
		putBuffer(j.data) // now, because a sync can hang for as long as the disk does
		j.data = nil
	}
	if err == nil && !j.more && (!disk.cache || j.flags&cmdFlagFUA != 0) {
		err = disk.syncer.sync(mark)
	}
	j.code = c.server.diskResult(j.request, err)
}

// syncAndVerify needs the lock on the range, because a newer write would look like a loss.
func (c *conn) syncAndVerify(j *job, mark uint64) error {
	disk := c.server.config.Disk
	if err := disk.syncer.sync(mark); err != nil || j.command == cmdTrim || !c.enterDisk() {
		return err
	}
	defer c.leaveDisk()
	return disk.verify(j.data, int64(j.offset), int64(j.length))
}

// beginWrite is the last check before a request changes the disk.
//
// A client that has hung up may have repeated the write on a newer connection since, or another node may have taken
// its place. Running the write now could overwrite newer data.
//
// The protocol demands that the requests before NBD_CMD_DISC are handled. But the kernel also sends that command
// when a disk is detached by force. So such a write is refused if another connection may have written to its place.
func (c *conn) beginWrite(j *job, place *span) bool {
	left := c.hungUp()
	if c.closed() || left && !c.endsWithDisconnect() {
		c.close()
		return false
	}
	stale := left && c.overwrittenAt(place)
	if stale {
		c.server.log.printf("refused a write of %s, which has disconnected: another connection may have written newer data there", c.client)
	}
	if stale || c.gate != nil && !c.gate.BeginWrite() {
		j.code = errPerm
		return false
	}
	c.noteWrite(place)
	return true
}

func (c *conn) endWrite() {
	if c.gate != nil {
		c.gate.EndWrite()
	}
}

func (d *Disk) enqueue(r request) *span {
	return d.ranges.enqueue(d.widen(int64(r.offset), int64(r.length)))
}

func (d *Disk) apply(j *job) error {
	at, length := int64(j.offset), int64(j.length)
	switch j.command {
	case cmdTrim:
		return d.trim(at, length)
	case cmdWriteZeroes:
		return d.zero(at, length, j.flags&cmdFlagNoHole != 0)
	}
	if err := d.write(j.data, at); err != nil || d.cache || d.direct || length < large {
		return err
	}
	// The disk gets this data now, while the write waits for the running sync to end. Without a flag
	// that waits, the call does not consume the writeback error that the next sync has to report.
	if err := unix.SyncFileRange(d.fd, at, length, unix.SYNC_FILE_RANGE_WRITE); !unsupported(err) {
		return err
	}
	return nil
}
