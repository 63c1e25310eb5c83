// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// These are flags of a table of nftables.
const (
	tableDormant = 1 // the table sees no packets
	tableOwned   = 2 // only its netlink socket can change the table, and the table ends with that socket
)

const (
	tableName = "hanfs"
	chainName = "replies"
	nfsPort   = 2049

	// priority puts the rule after the usual chains of a firewall.
	priority = 1000

	// shortPacket is the length of the longest IP packet that is never held. A reply that reports a change has at
	// least 140 bytes, because hanfs does not serve NFSv4.0. Shorter are the ACKs of TCP, its handshake, and the reply
	// to the monitor's empty request. If those waited for a slow disk, clients would reconnect, and the monitor would
	// move the package.
	shortPacket = 128
)

// Probe returns ErrUnsupported if no committer can work on this kernel. It affects no packet, and needs root.
func Probe() error {
	queue, err := openQueue()
	if err != nil {
		return err
	}
	defer queue.close()
	conn, err := dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	table := fmt.Sprintf("hanfs-probe-%08x", rand.Uint32())
	return kernelError("add a rule to nftables", transact(conn, createRule(table, tableOwned|tableDormant, queue.number)...))
}

func dial() (*netlink.Conn, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	return conn, kernelError("open a netlink socket", err)
}

// rule is this table:
//
//	table inet hanfs {
//		chain replies {
//			type filter hook output priority 1000
//			tcp sport 2049 meta length > 128 queue flags bypass to QUEUE
//		}
//	}
//
// With bypass, packets pass while no process reads the queue. So a table that is left behind is harmless.
//
// The table has no owner, although that would protect it from "nft flush ruleset". Administrators save the output of
// "nft list ruleset". The kernel refuses such a file if it names an owned table, and the node would have no firewall.
type rule struct {
	conn    *netlink.Conn
	queue   uint16
	checked time.Time
}

func addRule(queue uint16) (*rule, error) {
	conn, err := dial()
	if err != nil {
		return nil, err
	}
	r := &rule{conn: conn, queue: queue}
	return r, r.replace()
}

func (r *rule) replace() error {
	if err := transact(r.conn, slices.Concat(deleteTable(), createRule(tableName, 0, r.queue))...); err != nil {
		return fmt.Errorf("add a rule to nftables: %w", err)
	}
	return nil
}

// restore adds the table again if a reload of the firewall has removed it. It looks at most once in half a second.
func (r *rule) restore() error {
	if time.Since(r.checked) < idleInterval/2 {
		return nil
	}
	r.checked = time.Now()
	if err := r.conn.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	_, err := r.conn.Execute(message(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETCHAIN, unix.NFPROTO_INET, 0,
		text(unix.NFTA_CHAIN_TABLE, tableName),
		text(unix.NFTA_CHAIN_NAME, chainName)))
	if errors.Is(err, unix.ENOENT) {
		return r.replace()
	}
	return err
}

// RemoveRule removes the table of a committer that has ended.
func RemoveRule() error {
	conn, err := dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	return transact(conn, deleteTable()...)
}

// deleteTable creates the table first, because it is an error to delete one that is missing.
func deleteTable() []netlink.Message {
	remove := create(unix.NFT_MSG_DELTABLE, text(unix.NFTA_TABLE_NAME, tableName))
	remove.Header.Flags &^= netlink.Create
	return []netlink.Message{create(unix.NFT_MSG_NEWTABLE, text(unix.NFTA_TABLE_NAME, tableName)), remove}
}

func createRule(table string, flags uint32, queue uint16) []netlink.Message {
	return []netlink.Message{
		create(unix.NFT_MSG_NEWTABLE,
			text(unix.NFTA_TABLE_NAME, table),
			number(unix.NFTA_TABLE_FLAGS, flags)),
		create(unix.NFT_MSG_NEWCHAIN,
			text(unix.NFTA_CHAIN_TABLE, table),
			text(unix.NFTA_CHAIN_NAME, chainName),
			text(unix.NFTA_CHAIN_TYPE, "filter"),
			nested(unix.NFTA_CHAIN_HOOK,
				number(unix.NFTA_HOOK_HOOKNUM, unix.NF_INET_LOCAL_OUT),
				number(unix.NFTA_HOOK_PRIORITY, priority))),
		create(unix.NFT_MSG_NEWRULE,
			text(unix.NFTA_RULE_TABLE, table),
			text(unix.NFTA_RULE_CHAIN, chainName),
			nested(unix.NFTA_RULE_EXPRESSIONS, expressions(queue)...)),
	}
}

// expressions returns the steps of the rule. Each test loads a register and compares it.
func expressions(queue uint16) [][]byte {
	const register = unix.NFT_REG_1
	expression := func(name string, attributes ...[]byte) []byte {
		return nested(unix.NFTA_LIST_ELEM, text(unix.NFTA_EXPR_NAME, name), nested(unix.NFTA_EXPR_DATA, attributes...))
	}
	meta := func(key uint32) []byte {
		return expression("meta", number(unix.NFTA_META_DREG, register), number(unix.NFTA_META_KEY, key))
	}
	compare := func(operator uint32, value []byte) []byte {
		return expression("cmp",
			number(unix.NFTA_CMP_SREG, register),
			number(unix.NFTA_CMP_OP, operator),
			nested(unix.NFTA_CMP_DATA, attribute(unix.NFTA_DATA_VALUE, value)))
	}
	sourcePort := expression("payload",
		number(unix.NFTA_PAYLOAD_DREG, register),
		number(unix.NFTA_PAYLOAD_BASE, unix.NFT_PAYLOAD_TRANSPORT_HEADER),
		number(unix.NFTA_PAYLOAD_OFFSET, 0),
		number(unix.NFTA_PAYLOAD_LEN, 2))
	toBigEndian := expression("byteorder",
		number(unix.NFTA_BYTEORDER_SREG, register),
		number(unix.NFTA_BYTEORDER_DREG, register),
		number(unix.NFTA_BYTEORDER_OP, unix.NFT_BYTEORDER_HTON),
		number(unix.NFTA_BYTEORDER_LEN, 4),
		number(unix.NFTA_BYTEORDER_SIZE, 4))
	enqueue := expression("queue",
		attribute(unix.NFTA_QUEUE_NUM, be16(queue)),
		attribute(unix.NFTA_QUEUE_FLAGS, be16(unix.NFT_QUEUE_FLAG_BYPASS)))
	return [][]byte{
		meta(unix.NFT_META_L4PROTO), compare(unix.NFT_CMP_EQ, []byte{unix.IPPROTO_TCP}),
		sourcePort, compare(unix.NFT_CMP_EQ, be16(nfsPort)),
		meta(unix.NFT_META_LEN), toBigEndian, compare(unix.NFT_CMP_GT, be32(shortPacket)),
		enqueue,
	}
}

func create(kind netlink.HeaderType, attributes ...[]byte) netlink.Message {
	m := message(unix.NFNL_SUBSYS_NFTABLES<<8|kind, unix.NFPROTO_INET, 0, attributes...)
	m.Header.Flags |= netlink.Create | netlink.Acknowledge
	return m
}

// transact makes all changes or none.
func transact(conn *netlink.Conn, changes ...netlink.Message) error {
	begin := message(unix.NFNL_MSG_BATCH_BEGIN, unix.AF_UNSPEC, unix.NFNL_SUBSYS_NFTABLES)
	end := message(unix.NFNL_MSG_BATCH_END, unix.AF_UNSPEC, unix.NFNL_SUBSYS_NFTABLES)
	if _, err := conn.SendMessages(slices.Concat([]netlink.Message{begin}, changes, []netlink.Message{end})); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return err
	}
	for range changes {
		if _, err := conn.Receive(); err != nil {
			return err
		}
	}
	return nil
}
