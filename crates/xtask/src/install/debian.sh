# Adds to the Debian system in $1 what the manual has a host install, because tests have no mirror.
printf '#!/bin/sh\nexit 101\n' >"$1/usr/sbin/policy-rc.d"
chmod +x "$1/usr/sbin/policy-rc.d"
DEBIAN_FRONTEND=noninteractive chroot "$1" apt-get install -y -q --no-install-recommends \
    bind9-dnsutils bird2 ca-certificates espeak-ng iproute2 python3 rtpengine-daemon sudo
rm "$1/usr/sbin/policy-rc.d"
chroot "$1" apt-get clean
# Rehome runs these two itself.
systemctl --root "$1" disable bird rtpengine-daemon
