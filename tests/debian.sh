# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
#
# debian.sh: fetch Debian packages and unpack them in a folder, as any user and without a
# change to the machine. tests/packages reads this file and sets
#   here     the root of the repository: lists and archives are kept in its .cache
#   cache    where packages are unpacked
#   fail     a function that ends with what is wrong and the command that fixes it
#   by_hand  the command that installs what is wanted here
#
# shellcheck disable=SC2015,SC2154,SC2164 # fail ends the script, and so does set -e

# without_blanks prints a name without blanks for a folder: apt splits its settings at them.
without_blanks() {
	case $1 in
	*[[:space:]]*)
		link=${TMPDIR:-/tmp}/o2cb-packages-$(id -u)-$(printf %s "$1" | cksum | cut -d ' ' -f 1)
		ln -sfn "$1" "$link"
		echo "$link"
		;;
	*) echo "$1" ;;
	esac
}

# private_apt and apt_cache run apt with lists and archives of our own, so that they need no privilege.
mkdir -p "$here/.cache"
apt=$(without_blanks "$here/.cache")/apt
lists=$apt/lists
sources=
apt_errors= # a file for apt's messages, instead of standard error
private_apt() { (
	mkdir -p "$lists/partial" "$apt/archives/partial"
	[ -z "$apt_errors" ] || exec 2>>"$apt_errors"
	# shellcheck disable=SC2086 # a list of options
	exec apt-get -qq $sources -o "Dir::State::Lists=$lists" -o "Dir::Cache=$apt" \
		-o APT::Sandbox::User= -o Debug::NoLocking=1 -o Acquire::Languages=none "$@"
) }

apt_cache() {
	# shellcheck disable=SC2086 # a list of options
	apt-cache $sources -o "Dir::State::Lists=$lists" -o "Dir::Cache=$apt" "$@"
}

# from_release RELEASE [ARCHITECTURE] makes the functions below take packages of that release of Debian.
from_release() {
	lists=$apt/$1${2:+-$2} updated=
	mkdir -p "$lists"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${DEBIAN_MIRROR:-http://deb.debian.org/debian} $1 main" >"$apt/$1.list"
	sources="-o Dir::Etc::SourceList=$apt/$1.list -o Dir::Etc::SourceParts=/dev/null -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o Dir::State::status=/dev/null"
	# By default, apt-get update succeeds although the only mirror does not answer.
	sources="$sources -o APT::Update::Error-Mode=any"
	[ $# -lt 2 ] || sources="$sources -o APT::Architecture=$2 -o APT::Architectures=$2"
}

# update fetches the package lists once per run.
updated=
update() {
	[ -z "$updated" ] || return 0
	with_progress "package lists" private_apt update || fail "cannot fetch Debian's package lists" "apt-get update"
	updated=yes
}

# with_progress WHAT COMMAND…: runs an apt-get command and shows how far its downloads are:
# on a terminal in one line, else in a line for each quarter.
with_progress() {
	what=$1
	shift
	mkdir -p "$apt/archives" && rm -f "$apt/fetched"
	{ "$@" -o APT::Status-Fd=3 3>&1 >/dev/null && touch "$apt/fetched"; } | {
		shown=0 end=
		while IFS=: read -r kind _ percent _; do
			percent=${percent%.*}
			[ "$kind" = dlstatus ] && [ "${percent:-0}" -gt "$shown" ] || continue
			if [ -t 2 ]; then
				printf '\rpackages: %s: %s %%' "$what" "$percent" >&2
				shown=$percent end='\n'
			elif [ "$((percent / 25))" -gt "$((shown / 25))" ]; then
				echo "packages: $what: $percent %" >&2
				shown=$percent
			fi
		done
		# shellcheck disable=SC2059 # a line end or nothing
		printf "$end" >&2
	}
	[ -e "$apt/fetched" ]
}

# download fetches packages by name into the working directory, and says how large they are.
# What a run that was cut short has fetched is not fetched again.
download() {
	# In an empty directory: apt does not list the packages that are already there, and unpack needs all names.
	mkdir -p "$apt/empty"
	uris=$(cd "$apt/empty" && private_apt --print-uris download "$@") || fail "Debian has no such packages: $*" "$by_hand"
	size=$(echo "$uris" | awk '{ bytes += $3 } END { printf "%.1f MB", bytes / 1e6 }')
	more=
	[ $# -eq 1 ] || more=" and $(($# - 1)) more"
	with_progress "$1$more, $size" private_apt download "$@" || fail "cannot download: $*" "$by_hand"
}

# merged_usr gives the cache the links that a Debian root has: the lab lays it
# over the host's root, where a real directory lib would hide the link of that name.
merged_usr() {
	for directory in bin sbin lib lib64; do
		mkdir -p "$cache/usr/$directory"
		[ -e "$cache/$directory" ] || ln -s "usr/$directory" "$cache/$directory"
	done
}

# unpack fetches packages by name and unpacks them into the cache.
unpack() {
	[ $# -gt 0 ] || return 0
	cd "$apt/archives"
	download "$@"
	merged_usr
	for deb in $(echo "$uris" | awk '{ print $2 }'); do
		# No pipe: it would hide a failure of its first part.
		dpkg-deb --fsys-tarfile "$deb" >"$deb.tar" && tar -xf "$deb.tar" --keep-directory-symlink -C "$cache" &&
			unpacked=yes || unpacked=
		rm -f "$deb" "$deb.tar"
		[ -n "$unpacked" ] || fail "cannot unpack $deb" "$by_hand"
	done
	cd "$OLDPWD"
}

# closure prints the names of the wanted packages and of all that they need and this machine lacks,
# in the order in which they are to be configured.
closure() {
	plan=$(private_apt -s install --no-install-recommends "$@") || fail "apt-get finds no way to install: $*" "$by_hand"
	echo "$plan" | awk '$1 == "Conf" { print $2 }'
}
