// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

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
	return kernelError("add a rule to nftables", transact(conn, createRule(table, tableOwned|tableDormant, queue.number, nil)...))
}

func dial() (*netlink.Conn, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	return conn, kernelError("open a netlink socket", err)
}

// rule is this table, with one of the first lines for each address of the package:
//
//	table inet hanfs {
//		chain replies {
//			type filter hook output priority 1000
//			ip saddr ADDRESS tcp sport 2049 meta length > 128 queue to QUEUE
//			tcp sport 2049 meta length > 128 queue flags bypass to QUEUE
//		}
//	}
//
// While no process reads the queue, the kernel drops the replies from these addresses. Others pass then, so that a table
// that was saved with the firewall or left behind does not block another NFS server.
//
// The table has no owner, although that would protect it from "nft flush ruleset". Administrators save the output of
// "nft list ruleset". The kernel refuses such a file if it names an owned table, and the node would have no firewall.
type rule struct {
	conn      *netlink.Conn
	notices   int // a socket that has input after each change of nftables
	queue     uint16
	addresses []netip.Addr
	added     []byte // the result of list after the last replace
}

func addRule(queue uint16, addresses []netip.Addr) (*rule, error) {
	conn, err := dial()
	if err != nil {
		return nil, err
	}
	notices, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err == nil {
		err = unix.Bind(notices, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)})
	}
	if err != nil {
		return nil, fmt.Errorf("watch nftables: %w", err)
	}
	r := &rule{conn: conn, notices: notices, queue: queue, addresses: addresses}
	return r, r.replace()
}

func (r *rule) replace() error {
	if err := transact(r.conn, slices.Concat(deleteTable(), createRule(tableName, 0, r.queue, r.addresses))...); err != nil {
		return fmt.Errorf("add a rule to nftables: %w", err)
	}
	r.added = r.list()
	return nil
}

// list returns the rules of the chain, as the kernel encodes them. It returns nil if some are missing, and after an error.
func (r *rule) list() (encoded []byte) {
	request := message(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETRULE, unix.NFPROTO_INET, 0,
		text(unix.NFTA_RULE_TABLE, tableName),
		text(unix.NFTA_RULE_CHAIN, chainName))
	request.Header.Flags |= netlink.Dump
	rules, err := r.conn.Execute(request)
	if err != nil || len(rules) != len(r.addresses)+1 {
		return nil
	}
	for _, m := range rules {
		encoded = append(encoded, m.Data[attributesAt-unix.NLMSG_HDRLEN:]...) // the header changes with each table of the firewall
	}
	return encoded
}

// restore adds the table again if another program has removed or changed its rules, as a reload of the firewall does.
func (r *rule) restore() error {
	if !readable(0, r.notices) {
		return nil
	}
	for readable(0, r.notices) {
		_, _, _ = unix.Recvfrom(r.notices, []byte{0}, unix.MSG_DONTWAIT) // neither the content nor a lost notice matters
	}
	if now := r.list(); now != nil && bytes.Equal(now, r.added) {
		return nil
	}
	return r.replace()
}

func removeRule() error {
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

func createRule(table string, flags uint32, queue uint16, addresses []netip.Addr) []netlink.Message {
	messages := []netlink.Message{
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
	}
	for _, source := range slices.Concat(addresses, []netip.Addr{{}}) {
		m := create(unix.NFT_MSG_NEWRULE,
			text(unix.NFTA_RULE_TABLE, table),
			text(unix.NFTA_RULE_CHAIN, chainName),
			nested(unix.NFTA_RULE_EXPRESSIONS, expressions(queue, source)...))
		m.Header.Flags |= netlink.Append
		messages = append(messages, m)
	}
	return messages
}

// expressions returns the steps of the rule for a source address, or with the zero Addr those of the last rule. Each test
// loads a register and compares it.
func expressions(queue uint16, source netip.Addr) [][]byte {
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
	payload := func(header, offset, length uint32) []byte {
		return expression("payload",
			number(unix.NFTA_PAYLOAD_DREG, register),
			number(unix.NFTA_PAYLOAD_BASE, header),
			number(unix.NFTA_PAYLOAD_OFFSET, offset),
			number(unix.NFTA_PAYLOAD_LEN, length))
	}
	toBigEndian := expression("byteorder",
		number(unix.NFTA_BYTEORDER_SREG, register),
		number(unix.NFTA_BYTEORDER_DREG, register),
		number(unix.NFTA_BYTEORDER_OP, unix.NFT_BYTEORDER_HTON),
		number(unix.NFTA_BYTEORDER_LEN, 4),
		number(unix.NFTA_BYTEORDER_SIZE, 4))
	var steps [][]byte
	var flags uint16
	switch {
	case source.Is4():
		steps = append(steps,
			meta(unix.NFT_META_NFPROTO), compare(unix.NFT_CMP_EQ, []byte{unix.NFPROTO_IPV4}),
			payload(unix.NFT_PAYLOAD_NETWORK_HEADER, 12, 4), compare(unix.NFT_CMP_EQ, source.AsSlice()))
	case source.Is6():
		steps = append(steps,
			meta(unix.NFT_META_NFPROTO), compare(unix.NFT_CMP_EQ, []byte{unix.NFPROTO_IPV6}),
			payload(unix.NFT_PAYLOAD_NETWORK_HEADER, 8, 16), compare(unix.NFT_CMP_EQ, source.AsSlice()))
	default:
		flags = unix.NFT_QUEUE_FLAG_BYPASS
	}
	return append(steps,
		meta(unix.NFT_META_L4PROTO), compare(unix.NFT_CMP_EQ, []byte{unix.IPPROTO_TCP}),
		payload(unix.NFT_PAYLOAD_TRANSPORT_HEADER, 0, 2), compare(unix.NFT_CMP_EQ, be16(nfsPort)),
		meta(unix.NFT_META_LEN), toBigEndian, compare(unix.NFT_CMP_GT, be32(shortPacket)),
		expression("queue", attribute(unix.NFTA_QUEUE_NUM, be16(queue)), attribute(unix.NFTA_QUEUE_FLAGS, be16(flags))))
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
	// The kernel has answered during the call. A deadline could only expire because the machine was paused.
	for range changes {
		if _, err := conn.Receive(); err != nil {
			return err
		}
	}
	return nil
}
