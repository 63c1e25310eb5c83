# SPDX-License-Identifier: Apache-2.0
#
# Read the settings of a package: NAME=VALUE as in a shell, each on a line. Print a name in lower
# case and a value for each, or all mistakes, and end with 1. The value of EXPORT follows the number of its line.

function mistake(text) { wrong = wrong file ":" NR ": " text "\n" }

# octets reports whether text is an IPv4 address.
function octets(text,   part, i) {
	if (split(text, part, ".") != 4) return 0
	for (i = 1; i <= 4; i++) if (part[i] !~ /^[0-9][0-9]?[0-9]?$/ || part[i] > 255) return 0
	return 1
}

function check_address(text,   part, count) {
	sub(/@[^@ \t]+$/, "", text)
	count = split(text, part, "/")
	if (count > 2 || count == 2 && (part[2] !~ /^[0-9]+$/ || part[2] + 0 < 1 || part[2] > (text ~ /:/ ? 128 : 32)) ||
		!octets(part[1]) && part[1] !~ /^[0-9a-fA-F:.]*:[0-9a-fA-F:.]*$/)
		mistake("ADDRESS=" text " is not an IP address: write it like 192.0.2.9, 192.0.2.9/24 or 192.0.2.9/24@eth0")
}

function check_export(text,   word, count, i) {
	count = split(text, word, /[ \t]+/)
	if (word[1] !~ /^\/./) mistake("EXPORT=" text " names no directory: write EXPORT=\"/srv/data/home 192.0.2.0/24(rw)\"")
	for (i = 2; i <= count; i++)
		if (word[i] !~ /^[^()]+(\([^()]*\))?$/) mistake("EXPORT: \"" word[i] "\" is not a client with its options: write 192.0.2.0/24(rw), without a blank before the bracket")
}

# without_last_slash removes the slash that a shell's completion adds to the directory at the start of text.
# exportfs(8) lists the directory without it.
function without_last_slash(text,   path, rest) {
	match(text, /^[^ \t]*/)
	path = substr(text, 1, RLENGTH)
	rest = substr(text, RLENGTH + 1)
	if (path ~ /[^\/]/) sub(/\/+$/, "", path)
	return path rest
}

function check_number(name, text, least) {
	if (text !~ /^[0-9]+$/ || text + 0 < least) mistake(name "=" text " must be a number of at least " least)
}

{
	if (NR == 1) sub(/^\357\273\277/, "")
	gsub(/\302\240/, " ") # a blank that some editors type
	sub(/^[ \t]+/, "")
	sub(/[ \t]+$/, "")
	if ($0 == "" || /^#/) next
	at = index($0, "=")
	name = toupper(substr($0, 1, at - 1))
	value = substr($0, at + 1)
	sub(/^EXPORT[ \t]+/, "", name) # of a shell
	sub(/[ \t]+$/, "", name)
	sub(/^[ \t]+/, "", value)
	quote = substr(value, 1, 1)
	if (quote == "\"" || quote == "'") {
		value = substr(value, 2)
		end = index(value, quote)
		if (!end || substr(value, end + 1) !~ /^[ \t]*(#.*)?$/) { mistake("the value of " name " does not end with " quote); next }
		value = substr(value, 1, end - 1)
	} else sub(/[ \t]+#.*$/, "", value)
	if (!at || name !~ /^[A-Z0-9_]+$/) { mistake("this is not NAME=VALUE"); next }
	if (value == "") { mistake(name " has no value"); next }

	if (name == "EXPORT") sub(/[ \t]+(#.*)?$/, "", value) # a comment, as in exports(5)
	if (name == "EXPORT" || name == "STATE") value = without_last_slash(value)
	if (name == "ADDRESS") check_address(value)
	else if (name == "EXPORT") check_export(value)
	else if (name == "STATE") { if (value !~ /^\/[^ \t]+$/) mistake("STATE=" value " is not a directory: write its whole path, without blanks") }
	else if (name == "GRACE") check_number(name, value, 10)
	else if (name == "THREADS" || name == "INTERVAL") check_number(name, value, 1)
	else if (name == "SCOPE") { if (value !~ /^[-A-Za-z0-9_.]+$/ || length(value) > 64) mistake("SCOPE=" value " is not a valid name: use at most 64 letters, digits, - and .") }
	else if (name == "NFSV3" || name == "NAMESPACE") {
		if (tolower(value) ~ /^(yes|true|on|1)$/) value = "yes"
		else if (tolower(value) ~ /^(no|false|off|0)$/) value = "no"
		else mistake(name "=" value " is neither yes nor no")
	} else { mistake("there is no setting " name ": ADDRESS, EXPORT, STATE, GRACE, NFSV3, NAMESPACE, SCOPE, THREADS, INTERVAL"); next }

	if (name != "ADDRESS" && name != "EXPORT" && seen[name]) mistake(name " is already set in line " seen[name])
	seen[name] = NR
	result = result tolower(name) " " (name == "EXPORT" ? NR " " : "") value "\n"
}

END {
	for (i = split("ADDRESS EXPORT STATE", needed, " "); i > 0; i--)
		if (!seen[needed[i]]) wrong = wrong file ": " needed[i] " is missing\n"
	printf "%s", wrong == "" ? result : wrong
	if (wrong != "") exit 1
}
