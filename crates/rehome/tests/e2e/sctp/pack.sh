#!/bin/sh
# Makes `vmlinuz` and `initramfs` of the guest in the present folder.
# Usage: pack.sh UNPACKED_KERNEL_PACKAGE PROGRAM
set -eu
PATH=$PATH:/usr/sbin
mkdir -p tree/bin tree/dev tree/etc tree/modules tree/proc tree/tmp
here=$(dirname "$0")
cp "$here"/guest/* "$here"/../../../../../interop/sipp/uas.xml tree
cp "$here"/../../../../../interop/sipp/uac_hold.xml tree
cp "$1"/boot/vmlinuz-* vmlinuz
for module in udp_tunnel ip6_udp_tunnel libcrc32c sctp; do
    find "$1" -name "$module.ko*" -exec cp {} tree/modules \;
done
strip --strip-all -o tree/bin/rehome "$2"
for program in busybox sipp dnsmasq; do
    cp "$(command -v $program)" tree/bin
done
for library in $(ldd tree/bin/* 2>/dev/null | grep -o '[[:space:]]/[^ ]*' | sort -u); do
    cp --dereference --parents "$library" tree
done
echo 'root:x:0:0::/:/bin/sh' > tree/etc/passwd
echo 'root:x:0:' > tree/etc/group
chmod +x tree/init
cd tree
find . | busybox cpio -o -H newc > ../initramfs
