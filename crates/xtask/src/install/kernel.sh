# Unpacks the kernel that the package $1 depends on into the present folder.
rm -f ./*.deb
image=$(LC_ALL=C apt-cache depends "$1" | sed -n 's/^ *Depends: \(linux-image-.*\)/\1/p')
apt-get download -q "$image"
dpkg-deb --extract ./*.deb .
rm ./*.deb
