# Installs the rtpengine of the Debian suite $1 below the folder $2, from this machine's mirror.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
system=$2/system
rm -rf --one-file-system "$system"
mkdir -p "$system"
debootstrap --variant=minbase "$1" "$system" $mirror
# The package must not start its service.
printf '#!/bin/sh\nexit 101\n' >"$system/usr/sbin/policy-rc.d"
chmod +x "$system/usr/sbin/policy-rc.d"
DEBIAN_FRONTEND=noninteractive chroot "$system" \
    apt-get install -y -q --no-install-recommends rtpengine-daemon
# This comes last, so that a system with this program is whole.
printf '#!/bin/sh\nexec chroot "${0%%/*}/system" /usr/bin/rtpengine "$@"\n' >"$2/rtpengine"
chmod +x "$2/rtpengine"
