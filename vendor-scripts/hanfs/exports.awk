# SPDX-License-Identifier: Apache-2.0
#
# Split the EXPORT lines of a package into one entry for each client. Each line of the input is "NUMBER DIRECTORY CLIENT…",
# where NUMBER is the line in the settings. The output has three kinds of lines:
#
#	entry DIRECTORY CLIENT OPTIONS
#	restricted DIRECTORY HOST OPTIONS	a host name with less access than a network, wildcard or netgroup of the directory
#	warning TEXT
#
# If there are mistakes, print only those and end with 1.
#
# exportfs(8) parses the entries again, and exports a directory to every machine if it finds no client. So an entry has
# none of the characters that are special to it: quotes, backslashes, control characters, and a leading # or -.
#
# A mistake keeps the package from every node. So a client that exportfs only skips is a warning.

BEGIN {
	flags = "ro|rw|secure|insecure|sync|async|nordirplus|security_label|sign_fh|hide|nohide|crossmnt|nocrossmnt|(mountpoint|mp)=?|" \
		"(no_)?(wdelay|root_squash|all_squash|subtree_check|auth_nlm|acl|pnfs)|(in)?secure_locks"
	values = "anonuid|anongid|squash_uids|squash_gids|fsid|mountpoint|mp|refer|replicas|sec|xprtsec|reexport"
	known = "^(" flags "|(" values ")=.+|[-0-9]+)$" # numbers continue the list of squash_uids
	several = "[[/*?@]" # a client that is not a single host
}

function mistake(text) { wrong = wrong file ":" $1 ": EXPORT: " text "\n" }

function warn(line, text) { warnings = warnings "warning " file ":" line ": " text "\n" }

function binary(number, width,   bits) {
	for (bits = ""; width > 0; width--) {
		bits = number % 2 bits
		number = int(number / 2)
	}
	return bits
}

# ipv4 returns the bits of an address, or "" if text is not one. The C library reads a leading 0 as octal.
function ipv4(text,   part, i, bits) {
	if (split(text, part, ".") != 4) return ""
	for (i = 1; i <= 4; i++) {
		if (part[i] !~ /^(0|[1-9][0-9]*)$/ || part[i] + 0 > 255) return ""
		bits = bits binary(part[i], 8)
	}
	return bits
}

# groups returns the bits of hexadecimal numbers that colons separate.
function groups(text,   part, count, i, digit, bits) {
	count = split(tolower(text), part, ":")
	for (i = 1; i <= count; i++)
		for (digit = 1; digit <= 4; digit++)
			bits = bits binary(index("123456789abcdef", substr("0000" part[i], length(part[i]) + digit, 1)), 4)
	return bits
}

function ipv6(text,   at, head, tail) {
	at = index(text, "::")
	if (!at) return groups(text)
	head = groups(substr(text, 1, at - 1))
	tail = groups(substr(text, at + 2))
	return head binary(0, 128 - length(head tail)) tail
}

# prefix returns the family and the fixed bits of a network, or "" if text is not one.
function prefix(text,   part, bits, size) {
	if (split(text, part, "/") != 2) return ""
	bits = part[1] ~ /:/ ? ipv6(part[1]) : ipv4(part[1])
	if (part[2] ~ /^[0-9]+$/) size = part[2] + 0
	else if ((size = part[2] ~ /:/ ? ipv6(part[2]) : ipv4(part[2])) ~ /^(1+0*|0+)$/) size = index(size "0", "0") - 1
	else return bits != "" && size ~ /^1/ ? text : "" # a mask with gaps is comparable only with itself
	if (bits == "" || size > length(bits)) return ""
	return length(bits) ":" substr(bits, 1, size)
}

# contains reports whether both clients are networks, and the first includes all of the second.
function contains(outer, inner) { return network[outer] != "" && index(network[inner], network[outer]) == 1 }

function includes(outer, inner) { return outer == inner || outer == "*" || contains(outer, inner) }

function overlap(a, b) { return includes(a, b) || includes(b, a) }

# misread reports whether the C library reads digits and dots as another address: 192.0.2 as 192.0.0.2, and 010 as 8.
function misread(name) { return name ~ /^[0-9]+(\.[0-9]+)?(\.[0-9]+)?$/ || "." name "." ~ /\.0+[1-7][0-7]+\./ }

function check_client(name,   advice) {
	if (name ~ /^-/) mistake("default options like " name " are not supported: write the options after each client, like 192.0.2.0/24(rw)")
	else if (name ~ /^$|^#|["\\]/) mistake((name == "" ? $field : name) " is not a client: write a name, an address or a network, without quotes and backslashes")
	else if (name ~ /^[0-9.]+$/ && ipv4(name) == "") {
		advice = name " is not an IP address: write four numbers without leading zeros, or a network like 192.0.2.0/24"
		if (misread(name)) mistake(advice)
		else warn($1, advice)
	} else if (name ~ /\// && name !~ /^gss\//) {
		if ((network[name] = prefix(name)) == "") mistake(name " is not a network: write it like 192.0.2.0/24 or 2001:db8::/64")
	} else if (name ~ /[,;]/) warn($1, name " is not a host name: separate clients with spaces, each with its own options")
}

# checked_options returns a list of options without its empty elements.
function checked_options(text,   option, count, i, list) {
	count = split(text, option, ",")
	for (i = 1; i <= count; i++) {
		if (option[i] == "") continue
		if (option[i] !~ known || option[i] ~ /["\\]/) mistake("there is no option " option[i] ": exports(5) lists them")
		list = list (list == "" ? "" : ",") option[i]
	}
	return list
}

# add appends an entry. The order matters: of two networks that match a machine, the first one applies.
function add(word,   name, list, at) {
	if (word ~ /^[^"]*("[^"]*"[^"]*)+$/) gsub(/"/, "", word) # as exportfs does
	name = word
	if (at = index(word, "(")) {
		name = substr(word, 1, at - 1)
		list = checked_options(substr(word, at + 1, length(word) - at - 1))
	}
	if (name ~ /:/) gsub(/[][]/, "", name) # exportfs would read an IPv6 address in brackets as a wildcard
	check_client(name)
	if (!(at = position[$2, name])) at = position[$2, name] = ++entries
	else if (options[at] != list) warn($1, name " is listed twice for " $2 ", and only its last options apply (" list "): remove one of the two")
	directory[at] = $2
	client[at] = name
	options[at] = list
	line[at] = $1
}

function fsid(list) {
	if (!match("," list, /,fsid=[^,]*/)) return ""
	list = substr(list, RSTART + 5, RLENGTH - 6)
	return list == "root" ? "0" : list
}

# lacks reports whether the first list of options has one that matches pattern and is not in the second list.
function lacks(first, second, pattern,   option, i) {
	for (i = split(first, option, ","); i > 0; i--)
		if (option[i] ~ pattern && !index("," second ",", "," option[i] ",")) return 1
	return 0
}

# wider reports whether the options of entry a may allow something that the options of entry b do not.
function wider(a, b) {
	return lacks(options[a], options[b], "^(rw$|no_root_squash$|insecure$|anon)") || lacks(options[b], options[a], "^(all_squash$|xprtsec=)") ||
		lacks(options[b], options[a], "^sec=") && !accepts_sys(options[b])
}

# accepts_sys reports whether one list of options applies to all flavors, and the default flavor is among them.
function accepts_sys(list,   parts) { return split(list, parts, /(^|,)sec=/) == 2 && parts[2] ~ /^([^,]*:)?sys(:|,|$)/ }

# restricted reports whether an entry is a host name that could get more access from another entry.
function restricted(host,   other) {
	if (client[host] ~ several || client[host] ~ /:/ || ipv4(client[host]) != "") return 0
	for (other = 1; other <= entries; other++)
		if (directory[other] == directory[host] && client[other] ~ several && wider(other, host)) return 1
	return 0
}

# granted reports whether a directory is exported to the client of an entry with at least the access of that entry.
function granted(path, entry,   other) {
	for (other = 1; other <= entries; other++)
		if (directory[other] == path && includes(client[other], client[entry]) && !wider(entry, other)) return 1
	return 0
}

# check_parents warns of clients that reach the directory of an entry from above. The server changes options only at a mount point.
function check_parents(inner,   outer) {
	for (outer = 1; outer <= entries; outer++)
		if (index(directory[inner], directory[outer] "/") == 1 && !granted(directory[inner], outer))
			warn(line[inner], client[outer] " also reaches " directory[inner] " with its options for " directory[outer] \
				", if both are on one volume: to prevent that, move the directory out")
}

# compare warns if an earlier entry takes the clients of a later one.
function compare(early, late) {
	if (directory[early] == directory[late]) {
		if (contains(client[early], client[late]) && options[early] != options[late])
			warn(line[late], "the options of " client[late] " never apply, because " client[early] " comes first: write the smaller network first")
	} else if (fsid(options[late]) != "" && fsid(options[early]) == fsid(options[late]) && overlap(client[early], client[late]))
		warn(line[late], directory[early] " and " directory[late] " both have fsid=" fsid(options[late]) ", so a client can get the wrong one: remove one fsid")
}

NF {
	text = $0
	gsub(/\t/, " ", text)
	if (text ~ /[\001-\037\177]/) mistake("the line has a control character: type it again")
	else if ($2 ~ /["\\]/) mistake($2 " has a quote or a backslash: export a directory without them")
	else if (NF < 3) mistake($2 " names no client: write EXPORT=\"" $2 " 192.0.2.0/24(rw)\", or *(rw) for everybody")
	else for (field = 3; field <= NF; field++) add($field)
}

END {
	if (wrong != "") {
		printf "%s", wrong
		exit 1
	}
	for (late = 1; late <= entries; late++) {
		print "entry", directory[late], client[late], options[late]
		if (restricted(late)) {
			print "restricted", directory[late], client[late], options[late]
			warn(line[late], client[late] " has less access than other clients, so the package does not start while that name cannot be resolved: write its address")
		}
		if (!checked[directory[late]]++) check_parents(late)
		for (early = 1; early < late; early++) compare(early, late)
		if ("," options[late] "," ~ /,async,/)
			warn(line[late], "with async, a power cut loses data that " client[late] " has written with fsync: remove that option")
	}
	printf "%s", warnings
}
