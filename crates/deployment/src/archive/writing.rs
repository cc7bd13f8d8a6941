//! Appends entries to an archive, each with the time, the mode and the owner of its original.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::unistd::{Group, User};
use ring::digest::{Context, SHA256};
use tar::{Builder, Header};

use super::{HEAD, Head, SUM, hex};

const BUFFER_BYTES: usize = 256 << 10;

pub(crate) struct Writer<'a> {
    tar: Builder<Summing<'a>>,
    made_at_s: u64,
    /// The names of a user and a group by their numbers, which differ from machine to machine.
    owners: BTreeMap<(u32, u32), (String, String)>,
}

struct Summing<'a> {
    file: BufWriter<&'a mut File>,
    sum: Context,
}

impl Write for Summing<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.file.write(bytes)?;
        self.sum.update(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl<'a> Writer<'a> {
    pub(crate) fn begin(file: &'a mut File, head: &Head) -> io::Result<Self> {
        let file = BufWriter::with_capacity(BUFFER_BYTES, file);
        let tar = Builder::new(Summing { file, sum: Context::new(&SHA256) });
        let mut writer = Self { tar, made_at_s: head.made_at_s, owners: BTreeMap::new() };
        writer.add_own(HEAD, &serde_json::to_vec_pretty(head)?)?;
        Ok(writer)
    }

    /// Adds a file as long as it is now. Says `false` if it has just been deleted.
    pub(crate) fn add_file(&mut self, name: &Path, path: &Path) -> io::Result<bool> {
        let file = match File::open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            opened => opened?,
        };
        let original = file.metadata()?;
        self.add(name, &original, original.len(), file).map(|()| true)
    }

    /// Adds so many bytes that stand for the file `original`.
    pub(crate) fn add(
        &mut self,
        name: &Path,
        original: &Metadata,
        length: u64,
        content: impl Read,
    ) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_size(length);
        header.set_mode(original.mode() & 0o777);
        header.set_mtime(original.mtime().try_into().unwrap_or(0));
        header.set_uid(original.uid().into());
        header.set_gid(original.gid().into());
        let ids = (original.uid(), original.gid());
        let (user, group) = self.owners.entry(ids).or_insert_with(|| names_of(ids));
        // A name that is too long for the header is left out, like an unknown one.
        drop(header.set_username(user));
        drop(header.set_groupname(group));
        let mut content = content.take(length);
        self.tar.append_data(&mut header, name, &mut content)?;
        if content.limit() > 0 {
            return Err(io::Error::other("it has shrunk while it was read"));
        }
        Ok(())
    }

    fn add_own(&mut self, name: &str, content: &[u8]) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(self.made_at_s);
        header.set_uid(0);
        header.set_gid(0);
        self.tar.append_data(&mut header, name, content)
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        let sum = hex(self.tar.get_ref().sum.clone().finish().as_ref());
        self.add_own(SUM, format!("{sum}\n").as_bytes())?;
        self.tar.into_inner()?.flush()
    }
}

fn names_of((user, group): (u32, u32)) -> (String, String) {
    let user = User::from_uid(user.into()).ok().flatten().map(|user| user.name);
    let group = Group::from_gid(group.into()).ok().flatten().map(|group| group.name);
    (user.unwrap_or_default(), group.unwrap_or_default())
}
