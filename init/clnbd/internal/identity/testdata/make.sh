#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Makes heads.tar.gz and blkid.txt: the first 68 KiB of disks that the real programs have formatted,
# and what blkid calls them. Needs the packages btrfs-progs, cryptsetup-bin, dosfstools, exfatprogs,
# f2fs-tools, fdisk, gfs2-utils, nilfs-tools, ntfs-3g, ocfs2-tools and xfsprogs.
set -e
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
disk() { truncate -s "$2" "$1"; echo "./$1"; }
{
	mkfs.btrfs -q "$(disk btrfs 400M)"
	mkfs.exfat "$(disk exfat 64M)"
	mkfs.ext4 -q "$(disk ext4 16M)"
	mkfs.f2fs -q "$(disk f2fs 200M)"
	mkfs.gfs2 -q -O -p lock_dlm -t web:data -j 1 "$(disk gfs2 400M)"
	mkfs.nilfs2 -q "$(disk nilfs2 200M)"
	mkfs.ntfs -q -F -Q "$(disk ntfs 64M)"
	mkfs.vfat "$(disk vfat16 16M)"
	mkfs.vfat -F 32 "$(disk vfat32 300M)"
	mkfs.xfs -q "$(disk xfs 400M)"
	mkswap -q "$(disk swap 16M)"
	for size in 512 1024 2048 4096; do
		mkfs.ocfs2 -q -x -N 2 -b $size -C 4096 --cluster-stack=o2cb --cluster-name=web "$(disk ocfs2-$size 300M)" </dev/null
	done
	echo x | cryptsetup luksFormat -q --type luks1 --iter-time 10 "$(disk luks1 32M)"
	echo x | cryptsetup luksFormat -q --type luks2 --pbkdf pbkdf2 --iter-time 10 "$(disk luks2 32M)"
	for label in dos gpt; do echo ',,L' | sfdisk -q --label $label "$(disk $label 16M)"; done
} >&2
for name in *; do
	blkid -p -o export "$name" | sed -n "s/^\(PT\)\{0,1\}UUID=/$name /p"
	truncate -s 69632 "$name"
	case $name in luks*) dd if=/dev/zero of="$name" bs=1024 seek=8 count=60 conv=notrunc status=none ;; esac # keys
done >"$here/blkid.txt"
tar -c --sort=name --owner=0 --group=0 --mtime=@0 -- * | gzip -9n >"$here/heads.tar.gz"
