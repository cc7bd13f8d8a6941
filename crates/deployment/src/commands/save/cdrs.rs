//! Saves CDRs as rotated files, so that a restore never meets the file that a server appends to.
//!
//! A replaced host does not fetch the CDRs of the past. So those of a deployment are asked of its
//! edge, which lists each call of all hosts once.

use std::fs::File;
use std::io::{BufWriter, Seek as _, Write as _};
use std::path::Path;

use admin_api::{CdrQuery, CdrsReply};
use node_base::files::private;

use super::Saving;
use super::origin::Origin;
use crate::{About as _, Outcome, archive, within};

/// The listed CDRs are divided into files of about this size, as `accounting.rotate_bytes` does.
const FILE_BYTES: u64 = 64 << 20;
/// An engine needs time to index its files, if nobody has asked for CDRs before.
const INDEXED_WITHIN_S: u64 = 60;

impl Saving<'_> {
    /// `file` is the one to which this machine appends.
    pub(super) fn add_cdrs(&mut self, file: &Path, origin: &Origin) -> Outcome {
        self.progress.begin("saving CDRs");
        if let Some(edge) = &origin.edge {
            match list(edge, None, origin.head.places.site) {
                Ok(first) => return self.add_listed(file, edge, origin.head.places.site, first),
                Err(why) => {
                    self.counts.doubt = Some(format!("it has only this host's CDRs: {why}"))
                }
            }
        }
        for path in node_stores::cdr::files_of(file).about(file.display())? {
            let mut name = Path::new(archive::CDRS).join(path.file_name().unwrap_or_default());
            if !node_stores::cdr::is_rotated(&path, file) {
                name.add_extension((origin.head.made_at_s * 1_000).to_string());
            }
            if self.writer.add_file(&name, &path).about(path.display())? {
                self.counts.bytes_of_cdrs += path.metadata().map_or(0, |it| it.len());
            }
        }
        Ok(())
    }

    fn add_listed(
        &mut self,
        file: &Path,
        edge: &cli::Client,
        site: u16,
        mut page: CdrsReply,
    ) -> Outcome {
        let scratch = self.scratch.clone();
        let begin = || private::create(&scratch).map(BufWriter::new).about(scratch.display());
        let mut lines = begin()?;
        let mut rotated_ms = 0;
        loop {
            if let Some((site, why)) = page.missing.first_key_value() {
                self.counts.doubt = Some(format!("CDRs of site {site} may be missing: {why}"));
            }
            for cdr in &page.cdrs {
                writeln!(lines, "{}", serde_json::json!(cdr)).about(scratch.display())?;
                rotated_ms = cdr.ended_ms.max(rotated_ms);
            }
            let bytes = lines.stream_position().about(scratch.display())?;
            if bytes >= FILE_BYTES || page.next.is_none() && bytes > 0 {
                rotated_ms += 1;
                self.add_scratch_as_rotated(file, rotated_ms, bytes)?;
                lines = begin()?;
            }
            let Some(cursor) = page.next else { return Ok(()) };
            page = list(edge, Some(cursor), site)?;
        }
    }

    fn add_scratch_as_rotated(&mut self, file: &Path, rotated_ms: u64, bytes: u64) -> Outcome {
        let name = Path::new(archive::CDRS).join(file.file_name().unwrap_or_default());
        let name = name.with_added_extension(format!("{rotated_ms:013}"));
        let original = file.metadata().about(file.display())?;
        let lines = File::open(&self.scratch).about(self.scratch.display())?;
        self.counts.bytes_of_cdrs += bytes;
        self.writer.add(&name, &original, bytes, lines).about("the CDRs")
    }
}

/// The page after a cursor. It has at least the CDRs of this host's own site.
fn list(edge: &cli::Client, cursor: Option<String>, site: u16) -> Outcome<CdrsReply> {
    let path = CdrQuery { cursor, ..CdrQuery::default() }.path();
    within(INDEXED_WITHIN_S, || match edge.get::<CdrsReply>(&path) {
        Ok(page) if page.missing.contains_key(&site) => Err(page.missing[&site].clone()),
        answer => Ok(answer.about("the edge")),
    })?
}
