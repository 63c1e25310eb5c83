// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/tests/outside/history"
)

const relaySocket = "@outside"

// watch reports what the kernel of this node has, what the product says, and the events of count.
func watch() error {
	conn, err := net.ListenPacket("unixgram", relaySocket)
	if err != nil {
		return err
	}
	go ask(history.Status, "o2cb_ctl", "status")
	go ask(history.Clstat, "clstat")
	go func() {
		for ; ; time.Sleep(time.Second) {
			has := servers()
			addAddresses(has)
			emit(history.Event{Kind: history.Runs, Has: has})
		}
	}()
	for buffer := make([]byte, 4096); ; {
		size, _, err := conn.ReadFrom(buffer)
		if err != nil {
			return err
		}
		os.Stdout.Write(buffer[:size])
	}
}

// ask runs a command regularly. Its first word counts: status exits with 0 for any cluster that is online.
func ask(subject, program string, args ...string) {
	for {
		time.Sleep(8 * time.Second)
		began := time.Now()
		out, _ := exec.Command(program, args...).CombinedOutput()
		e := history.Event{Kind: history.Says, Subject: subject, Took: time.Since(began), Text: strings.TrimSpace(string(out))}
		if subject == history.Status {
			e.Critical, e.Running = isCritical(e.Text), runningGroups(e.Text)
		}
		if e.Healthy = strings.HasPrefix(e.Text, "healthy"); e.Healthy {
			e.Text, _, _ = strings.Cut(e.Text, "\n")
		}
		emit(e)
	}
}

// isCritical reports whether monitoring would raise an alarm for a status. Only offline can be either.
func isCritical(status string) bool {
	verdict, _, _ := strings.Cut(status, "\n")
	if verdict == "offline" {
		out, _ := exec.Command("o2cb_ctl", "status", "--check").Output() // it fails unless all is well
		return strings.HasPrefix(string(out), "CRITICAL")
	}
	return verdict == "down" || verdict == "in danger"
}

// runningGroups reads the table of groups in a status.
func runningGroups(status string) map[string]string {
	nodes := make(map[string]string)
	_, table, _ := strings.Cut(status, "\nGROUP ")
	table, _, _ = strings.Cut(table, "\n\n")
	for line := range strings.Lines(table) {
		if row := strings.Fields(line); len(row) > 2 && row[1] == "running" {
			nodes[row[0]] = row[2]
		}
	}
	return nodes
}

// programs maps the name of a process to its service.
var programs = map[string]string{"postgres": history.DB, "web-server": history.Web, "nfsd": history.NFS}

// servers returns, for each service that has processes, the start time of the oldest one.
func servers() map[string]string {
	oldest := make(map[string]int)
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if entry.Name()[0] > '9' {
			continue
		}
		_, rest, _ := strings.Cut(readStat(entry.Name()), "(")
		name, rest, _ := strings.Cut(rest, ") ")
		service := programs[name]
		if service == "" {
			continue
		}
		const state, startTime = 0, 19 // proc_pid_stat(5), counted from the field after the name
		fields := strings.Fields(rest)
		started, _ := strconv.Atoi(fields[startTime])
		if known, found := oldest[service]; fields[state] != "Z" && (!found || started < known) {
			oldest[service] = started
		}
	}
	has := make(map[string]string)
	for service, started := range oldest {
		has[service] = strconv.Itoa(started)
	}
	return has
}

// statBuffer is reused. User Mode Linux can panic if a system call is the first to write to a page while
// another thread reads that page, and os.ReadFile would give it a hundred new buffers each second.
var statBuffer [1024]byte

// readStat returns the file "stat" of a process, or "" if the process has ended.
func readStat(pid string) string {
	fd, err := unix.Open("/proc/"+pid+"/stat", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	size, _ := unix.Read(fd, statBuffer[:])
	return string(statBuffer[:max(size, 0)])
}

func addAddresses(has map[string]string) {
	services := map[string]string{webAddress: history.Web, dbAddress: history.DB, nfsAddress: history.NFS}
	addresses, _ := net.InterfaceAddrs()
	for _, address := range addresses {
		ip, _, _ := strings.Cut(address.String(), "/")
		if service := services[ip]; service != "" {
			has[service+history.Address] = ip
		}
	}
}
