//! A server of S3 that checks signatures: `rclone serve s3`, of rclone 1.65 or later.

use std::net::TcpStream;
use std::path::{Path, PathBuf};

use super::{Process, User, free_port};

pub const BUCKET: &str = "recordings";
pub const ACCESS_KEY: &str = "rehome";
pub const SECRET_KEY: &str = "a/secret+of+the/test";

/// It has one empty bucket.
pub struct S3Server {
    pub url: String,
    _process: Process,
}

impl S3Server {
    /// It fails unless `cargo xtask test --full` has installed rclone, or `REHOME_RCLONE` names it.
    pub fn start(folder: &Path) -> Self {
        let tools = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools");
        let installed = Some(tools.join("rclone/bin/rclone")).filter(|path| path.is_file());
        let program = std::env::var_os("REHOME_RCLONE").map(PathBuf::from).or(installed);
        let program = program.expect("rclone is missing: name it in REHOME_RCLONE");
        let (buckets, address) = (folder.join("s3"), format!("127.0.0.1:{}", free_port()));
        std::fs::create_dir_all(buckets.join(BUCKET)).expect("the test's folder is writable");
        let (keys, buckets) = (format!("{ACCESS_KEY},{SECRET_KEY}"), buckets.to_string_lossy());
        let arguments =
            ["serve", "s3", "--config", "", "--addr", &address, "--auth-key", &keys, &buckets];
        let log = folder.join("s3.log");
        let mut process = Process::start(&program, &arguments.map(String::from), User::Ours, &log);
        let is_up = process.wait_until_up("rclone", || TcpStream::connect(&address).is_ok());
        assert!(is_up, "rclone has ended: {}", process.last_output());
        Self { url: format!("http://{address}"), _process: process }
    }
}
