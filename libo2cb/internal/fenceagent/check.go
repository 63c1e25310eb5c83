// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// This file checks a node's file against its agent. The other nodes recover a node's locks and journal once it
// counts as off, so a false "off" would corrupt data. The check refuses the agents and parameters that are known to
// cause one.

// checked is the result of a successful check: all that is needed to call the agent.
type checked struct {
	program string            // the path of the agent
	lines   []parameter       // the parameters that the agent gets, with the names that it declares
	values  map[string]string // by key, with the agent's defaults
}

// input returns the parameters for one outlet, as the agent reads them. withDelay says whether to include the
// parameter delay.
func (c *checked) input(plug string, withDelay bool) (input string) {
	for _, p := range c.lines {
		if p.key == "plug" {
			p.value = plug
		}
		if p.key != "delay" || withDelay {
			input += inputLine(p.name, p.value)
		}
	}
	return input
}

// hints returns the possible causes of a failure that an agent does not name.
func (c *checked) hints(r *result) (hints string) {
	for _, p := range c.lines {
		if p.oddity != "" {
			hints += fmt.Sprintf("; the value in line %d includes %s, so remove that unless it is intended",
				p.line, p.oddity)
		}
	}
	verifies := (isOn(c.values["ssl"]) || isOn(c.values["ssl_secure"])) && !isOn(c.values["ssl_insecure"])
	stderr := string(r.stderr.text)
	if verifies && (strings.Contains(stderr, "Unable to connect") || strings.Contains(stderr, "SSLError")) {
		hints += "; if this node does not trust the device's certificate, install it, or add the line ssl_insecure=1"
	}
	return hints
}

// Check finds the agent, asks it for its metadata, and compares the file with it. It does not contact the device.
// Status, Off and On fail unless the last Check has passed. A Check that ctx interrupts changes nothing.
func (d *Device) Check(ctx context.Context) error {
	c, err := d.check(ctx)
	if err == nil || ctx.Err() == nil {
		d.checked.Store(c)
	}
	return err
}

func (d *Device) check(ctx context.Context) (*checked, error) {
	if why := refusedAgent(d.name()); why != "" {
		return nil, d.refuse(why)
	}
	program, err := d.findProgram()
	if err != nil {
		return nil, d.withKnownProblems(err)
	}
	// A link must not make a refused agent acceptable under another name.
	if target, err := filepath.EvalSymlinks(program); err == nil && refusedAgent(filepath.Base(target)) != "" {
		return nil, d.refuse(refusedAgent(filepath.Base(target)))
	}
	r, err := d.run(ctx, &checked{program: program}, "metadata", "", baseLimit)
	if err != nil {
		return nil, err
	}
	m, err := parseMetadata(string(r.stdout.text))
	if err != nil {
		return nil, fmt.Errorf("%s is not a fence agent: it prints no valid metadata (%v)", program, err)
	}
	return d.match(program, m)
}

// withKnownProblems adds to an error the problems that Check would report whatever the agent's metadata says. It runs
// nothing. Use it only if the agent cannot be asked, because the advice is more exact with the metadata.
func (d *Device) withKnownProblems(err error) error {
	var problems problemList
	if why := refusedAgent(d.name()); why != "" {
		problems.add(d.refuse(why))
	}
	unknown := new(metadata)
	for _, p := range d.parameters {
		if strings.HasPrefix(p.key, "pcmk_") {
			problems.add(d.unknownName(unknown, p))
		} else if refused := unknown.checkParameter(p); refused != nil {
			problems.add(d.errorAt(p, "%v", refused))
		}
	}
	if len(problems) == 0 {
		return err
	}
	return fmt.Errorf("%w; %w", err, problems)
}

const useStorageFencing = "storage fencing replaces it: remove the file, and type on every node: o2cb_ctl configure --storage-fencing"

// refuse returns the error for an agent that cannot prove that a node is off. why continues a sentence that begins
// with the agent's name.
func (d *Device) refuse(why string) error {
	fix := "use the agent of a hypervisor, a cloud, a power strip or a management controller"
	if oneOf(d.name(), "fence_scsi fence_mpath fence_nvme fence_sbd") {
		fix = useStorageFencing
	}
	return fmt.Errorf("%s: %s %s, so it cannot prove that a node is off; %s", d.Path, d.name(), why, fix)
}

// findProgram returns the path of the agent. It does not use PATH, so that the service and a command run the same one.
func (d *Device) findProgram() (string, error) {
	paths := []string{d.Agent}
	if !filepath.IsAbs(d.Agent) {
		paths = []string{
			filepath.Join(d.root, "usr/sbin", d.Agent),
			filepath.Join(d.root, "sbin", d.Agent),
			filepath.Join(d.root, "usr/local/sbin", d.Agent),
		}
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case err != nil || !info.Mode().IsRegular():
			continue
		case info.Mode()&0o111 == 0:
			return "", fmt.Errorf("the fence agent %s is not executable; type chmod +x %[1]s", path)
		}
		return path, nil
	}
	fix := "check the name, and install the package fence-agents (on newer systems fence-agents-" +
		strings.ReplaceAll(strings.TrimPrefix(d.name(), "fence_"), "_", "-") + ")"
	switch {
	case filepath.IsAbs(d.Agent):
		fix = "install it there on every node"
	case oneOf(d.Agent, "fence_virt fence_xvm"):
		fix = "install the package fence-virt"
	}
	return "", fmt.Errorf("%s: the fence agent %s is not installed; %s", d.Path, d.Agent, fix)
}

// match compares the file with the metadata. Unlike Pacemaker it adds neither nodename nor a plug: fence_pve takes
// nodename for the hypervisor's host, and a machine that merely has the node's name may be another one.
func (d *Device) match(program string, m *metadata) (*checked, error) {
	if why := m.refusal(); why != "" {
		return nil, d.refuse(why)
	}
	c := &checked{program: program, values: map[string]string{}}
	var problems problemList
	// First check each parameter that the file sets.
	given := d.matchGiven(m, c, &problems)
	// Then check each parameter that the agent declares: its default must be safe, and a required one must be set.
	for i := range m.Parameters {
		p := &m.Parameters[i]
		key := m.key(p)
		_, isGiven := given[key]
		why, fix := refusedValue(key, p.Content.Default)
		switch {
		case key == "action":
			// Each call sets the action, so its default does not matter.
		case p.Content.Default != "" && why != "" && key != "method": // a flag that cannot be switched off
			return nil, d.refuse("sets " + key + " by default")
		case isGiven:
			// The file overrides the default, and its value was checked above.
		case p.Content.Default != "" && why != "":
			// Only method gets here. The file can override it with a safe value.
			problems.add(fmt.Errorf("%s: the default of %s is %s=%s, and %s; %s",
				d.Path, d.name(), key, p.Content.Default, why, fix))
		case p.Content.Default != "":
			c.values[key] = p.Content.Default
		case isSet(p.Required) && !isSet(p.Deprecated):
			problems.add(d.missing(p.Name))
		}
	}
	problems.add(d.checkAddress(m, given))
	if len(problems) > 0 {
		return nil, problems
	}
	return c, nil
}

// matchGiven checks the parameters that the file sets, and adds them to c and their errors to problems. It returns
// those that the agent declares, by key.
func (d *Device) matchGiven(m *metadata, c *checked, problems *problemList) map[string]parameter {
	given := map[string]parameter{}
	for _, p := range d.parameters {
		declaration := m.find(p.name)
		if declaration == nil {
			problems.add(d.unknownName(m, p))
			continue
		}
		p.name, p.key = declaration.Name, m.key(declaration)
		if first, twice := given[p.key]; twice {
			problems.add(d.duplicate(p, first.line))
			continue
		}
		if err := cmp.Or(m.checkParameter(p), declaration.checkValue(p.value)); err != nil {
			problems.add(d.errorAt(p, "%v", err))
		}
		given[p.key], c.values[p.key] = p, p.value
		// Most agents only test whether a flag is present: for them missing_as_off=0 and ssl_insecure=0 mean yes. So
		// a flag that is set to off is not passed at all, unless its default is on. A parameter that refusedValue
		// rejects with the value 1 counts as a flag, whatever its declared type.
		_, dangerous := refusedValue(p.key, "1")
		isFlag := declaration.Content.Type == "boolean" || dangerous != ""
		omit := isFlag && isOff(p.value) && !isSet(declaration.Content.Default)
		if !omit {
			c.lines = append(c.lines, p)
		}
	}
	return given
}

// checkParameter refuses an unsafe value, and a line on which a second name=value follows the first. It looks for
// the latter only in public parameters, because a password can contain anything.
func (m *metadata) checkParameter(p parameter) error {
	if why, fix := refusedValue(p.key, p.value); why != "" {
		return errors.New(why + "; " + fix)
	}
	for i, word := range strings.Fields(p.value) {
		name, _, found := strings.Cut(word, "=")
		isParameter := found && m.find(name) != nil
		if i > 0 && isParameter && isPublic(p.key) {
			return errors.New("the line has several parameters; write each on its own line")
		}
	}
	return nil
}

// checkAddress checks the agents of management controllers, which serve one machine. Their metadata requires no
// address, and declares a plug that they ignore.
func (d *Device) checkAddress(m *metadata, given map[string]parameter) error {
	plug, hasPlug := given["plug"]
	switch {
	case m.find("port_as_ip") == nil, hasPlug && isOn(given["port_as_ip"].value):
		// This is another kind of agent, or the plug serves as the address.
	case given["ip"].value == "" && given["target"].value == "":
		return d.missing("ip")
	case hasPlug && m.ignoresPlug():
		return d.errorAt(plug, "%s ignores %s and switches the machine at the address in ip; remove the line (a TCP or UDP port is ipport)",
			d.name(), plug.name)
	}
	return nil
}

func (d *Device) missing(name string) error {
	return fmt.Errorf("%s: %s needs a line %s=VALUE; see man %[2]s", d.Path, d.name(), name)
}

// unknownName returns the error for a parameter that the agent does not declare. The agent itself would only warn,
// and use its default. The error does not repeat the name, which may be a password.
func (d *Device) unknownName(m *metadata, p parameter) error {
	if strings.HasPrefix(p.key, "pcmk_") {
		return d.errorAt(p, "names that begin with pcmk_ are for Pacemaker; remove the line%s", m.replacement(p.key))
	}
	if near := m.nearest(p.name); near != "" {
		return d.errorAt(p, "%s has no parameter of this name; did you mean %s?", d.name(), near)
	}
	return d.errorAt(p, "%s has no parameter of this name; see man %[1]s", d.name())
}

// replacement names the agent's parameter that does the work of one of Pacemaker's, or returns "".
func (m *metadata) replacement(key string) string {
	var what, name string
	switch {
	case oneOf(key, "pcmk_host_list pcmk_host_map") && m.ignoresPlug():
		what, name = "name the machine", "ip"
	case oneOf(key, "pcmk_host_list pcmk_host_map"):
		what, name = "name the machine", "plug"
	case strings.HasPrefix(key, "pcmk_delay_"):
		what, name = "set the seconds", "delay"
	case oneOf(key, "pcmk_off_timeout pcmk_reboot_timeout"):
		what, name = "set the seconds", "power_timeout"
	}
	if name == "" || m.find(name) == nil {
		return ""
	}
	return ", and " + what + " with " + name + "="
}

// baseLimit is the time that an agent has in addition to its own timeouts.
const baseLimit = 20 * time.Second

// limit returns the time limit of an action. The agent's own timeouts end first, because its message says more.
func (c *checked) limit(action string) time.Duration {
	keys := "login_timeout shell_timeout"
	switch action {
	case "off":
		keys += " power_timeout power_wait delay"
	case "on":
		keys += " power_timeout power_wait"
	}
	limit := baseLimit
	for key := range strings.FieldsSeq(keys) {
		if seconds, err := strconv.ParseUint(c.values[key], 10, 16); err == nil {
			limit += time.Duration(seconds) * time.Second
		}
	}
	return limit
}

// refusedAgent says why the success of an agent does not prove that a machine has stopped. It returns "" for the
// agents that are judged by their metadata alone.
func refusedAgent(name string) string {
	switch name = strings.TrimPrefix(spelling(name), "fence_"); {
	case oneOf(name, "scsi mpath nvme sanlock brocade cisco_mds sanbox2 mcdata vixel"):
		return "cuts the node off from its storage and leaves it running"
	case oneOf(name, "ifmib aws_vpc_net"):
		return "cuts the node off from the network and leaves it running"
	case oneOf(name, "sbd watchdog"):
		return "relies on the node to reset itself, and cannot see whether it is off"
	case oneOf(name, "crosslink"):
		return "assumes that a node is off if it answers no ping"
	case oneOf(name, "docker"):
		return "stops only a container, and the kernel that has mounted the volumes keeps running"
	case oneOf(name, "zvm zvmip"):
		return "reports a machine that does not exist as switched off"
	case oneOf(name, "ovh rcd_serial"):
		return "can only restart a machine"
	case oneOf(name, "legacy"):
		return "runs other programs, which cannot be checked"
	case oneOf(name, "kdump kdump_send compute evacuate ack_manual manual node tool"),
		strings.HasPrefix(name, "dummy"), strings.HasPrefix(name, "heuristics"):
		return "switches nothing off"
	}
	return ""
}

// refusedValue says what is wrong with a parameter, and what to do, or returns "". It also judges the agent's defaults.
func refusedValue(key, value string) (why, fix string) {
	const remove = "remove the line"
	switch {
	case key == "action": // under a name that only the metadata knows
		return "the file must not choose the action", remove
	case key == "method" && !strings.EqualFold(value, "onoff"):
		return "with a method other than onoff, the agent can report success before the power is off", "write method=onoff"
	case key == "vmtype" && strings.EqualFold(value, "lxc"):
		return "stopping a container does not stop the kernel that has mounted the volumes", "name a virtual machine"
	case isOff(value):
		// All cases below are flags, which are harmless if they are off.
	case key == "missing_as_off":
		return "with missing_as_off, a machine that the device does not find counts as off", remove
	case key == "network_fencing":
		return "with network_fencing, the node keeps running", remove
	case key == "earlyexit":
		return "with earlyexit, the agent reports success before the power is off", remove
	case oneOf(key, "help version"):
		return "with " + key + ", the agent reports success and does nothing", remove
	case oneOf(key, "verbose verbose_level boto3_debug"):
		return "with " + key + ", the agent can write passwords to the system log", remove
	}
	return "", ""
}
