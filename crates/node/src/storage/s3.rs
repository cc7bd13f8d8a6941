//! `[storage.s3]`: objects in a bucket, by requests with AWS Signature Version 4 in their URLs.
//!
//! The bucket must exist. That it outlives a site is the business of whoever runs it.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONTENT_LENGTH, HOST};
use hyper::{Method, Request, StatusCode};
use rusty_s3::actions::ListObjectsV2;
use rusty_s3::{Bucket, Credentials, S3Action};

use super::object::{OBJECT_BYTES_MAX, Object, PAGE_MAX, Page};
use crate::config::services::HttpUrl;
use crate::config::storage;
use crate::connections::Connections;
use crate::failure::{Failure, shortened};
use crate::secret_file;

/// For a request that carries an object, and for any other.
const TRANSFER_WITHIN: Duration = Duration::from_secs(60);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// A signature holds for this long, which allows for clocks that differ.
const SIGNED_FOR: Duration = Duration::from_secs(900);

pub(super) struct S3 {
    section: storage::S3,
    bucket: Bucket,
    connections: Connections,
}

impl S3 {
    pub(super) fn new(section: &storage::S3) -> Result<Self, String> {
        let bucket = section.bucket()?;
        let url = HttpUrl::parse(bucket.base_url().as_str())?;
        let connections = Connections::new(url, section.ca_file.as_deref())?;
        let connections = connections.reading(OBJECT_BYTES_MAX);
        Ok(Self { section: section.clone(), bucket, connections })
    }

    pub(super) async fn put(&self, key: &str, content: Bytes) -> Result<(), Failure> {
        let url = self.bucket.put_object(Some(&self.credentials().await), key).sign(SIGNED_FOR);
        self.send(Method::PUT, url.as_str(), content, TRANSFER_WITHIN).await.map(drop)
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<Bytes>, Failure> {
        let url = self.bucket.get_object(Some(&self.credentials().await), key).sign(SIGNED_FOR);
        self.send(Method::GET, url.as_str(), Bytes::new(), TRANSFER_WITHIN).await
    }

    pub(super) async fn delete(&self, key: &str) -> Result<(), Failure> {
        let url = self.bucket.delete_object(Some(&self.credentials().await), key).sign(SIGNED_FOR);
        self.send(Method::DELETE, url.as_str(), Bytes::new(), ANSWER_WITHIN).await.map(drop)
    }

    pub(super) async fn list(&self, prefix: &str, after: &str) -> Result<Page, Failure> {
        let credentials = self.credentials().await;
        let mut list = self.bucket.list_objects_v2(Some(&credentials));
        list.with_prefix(prefix);
        list.with_max_keys(PAGE_MAX);
        if !after.is_empty() {
            list.with_start_after(after);
        }
        let url = list.sign(SIGNED_FOR);
        let body = self.send(Method::GET, url.as_str(), Bytes::new(), ANSWER_WITHIN).await?;
        let page =
            ListObjectsV2::parse_response(&String::from_utf8_lossy(&body.unwrap_or_default()))
                .map_err(|error| {
                    Failure::Silent(format!("the list of S3 cannot be read: {error}"))
                })?;
        let objects = page.contents.into_iter().map(|object| Object {
            key: object.key,
            bytes: object.size.unwrap_or_default(),
            at_risk: false,
        });
        Ok(Page { objects: objects.collect(), has_more: page.next_continuation_token.is_some() })
    }

    async fn credentials(&self) -> Credentials {
        let storage::S3 { access_key, secret_key_file, secret_key, .. } = &self.section;
        let secret = secret_file::read(Some(secret_key_file), secret_key).await;
        Credentials::new(access_key, secret.0.trim_start_matches('\u{feff}').trim())
    }

    /// The body of the answer; `None` if the bucket has no such key.
    async fn send(
        &self,
        method: Method,
        url: &str,
        content: Bytes,
        within: Duration,
    ) -> Result<Option<Bytes>, Failure> {
        let url = HttpUrl::parse(url).map_err(Failure::Rejected)?;
        let is_put = method == Method::PUT;
        let request = Request::builder().method(method).uri(url.target);
        // S3 wants the length of an empty object, too.
        let request = request.header(HOST, url.host_header).header(CONTENT_LENGTH, content.len());
        let request = request.body(Full::new(content)).expect("all its parts have their types");
        let Ok(response) = tokio::time::timeout(within, self.connections.exchange(request)).await
        else {
            self.connections.close_idle();
            return Err(Failure::late(within));
        };
        let (head, body) = response.map_err(Failure::Silent)?.into_parts();
        let too_large = || format!("the object has more than {OBJECT_BYTES_MAX} bytes");
        let body = body.ok_or_else(too_large).map_err(Failure::Rejected)?;
        if head.status.is_success() {
            return Ok(Some(body));
        }
        // The rest of the text may repeat the signature.
        let text = String::from_utf8_lossy(&body);
        let code = text.split_once("<Code>").and_then(|(_, rest)| rest.split('<').next());
        if head.status == StatusCode::NOT_FOUND && code == Some("NoSuchKey") && !is_put {
            return Ok(None);
        }
        let remedy = match head.status.as_u16() {
            401 | 403 => "check `access_key`, `secret_key_file`, `region`, and the clock",
            404 => "create the bucket, or mend `bucket`",
            300..=400 => "check `url`, `region` and `virtual_host`",
            _ => "see its log",
        };
        let code = shortened(code.unwrap_or_default().as_bytes());
        Err(Failure::Silent(format!("S3 answers {} ({code}): {remedy}", head.status)))
    }
}
