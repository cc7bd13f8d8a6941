//! `[storage.s3]`: objects in a bucket, by requests with AWS Signature Version 4 in their URLs.
//!
//! The bucket must exist. That it outlives a site is the business of whoever runs it.

mod multipart;

use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONTENT_LENGTH, HOST};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response, StatusCode};
use md5::{Digest, Md5};
use node_clients::failure::{Failure, shortened};
use node_clients::http::Connections;
use node_config::sections::services::HttpUrl;
use node_config::sections::storage;
use rusty_s3::actions::{ListObjectsV2, ListObjectsV2Response};
use rusty_s3::{Bucket, Credentials, S3Action};

use super::object::{OBJECT_BYTES_MAX, Object, PAGE_MAX, Page};
use super::source::{self, Source};

/// For a request that carries an object, and for any other.
const TRANSFER_WITHIN: Duration = Duration::from_secs(60);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// A signature holds for this long, which allows for clocks that differ.
const SIGNED_FOR: Duration = Duration::from_secs(900);
/// Requests for one page. A server may answer each with few keys, or with none.
const LIST_REQUESTS_MAX: usize = PAGE_MAX;
const CONTENT_MD5: &str = "content-md5";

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

    pub(super) async fn put(&self, key: &str, content: &dyn Source) -> Result<(), Failure> {
        if content.length() > multipart::PART_BYTES {
            return self.put_in_parts(key, content).await;
        }
        let content = source::whole(content).await?;
        let checksum = checksum_of(content.clone()).await?;
        let credentials = self.credentials().await?;
        let mut put = self.bucket.put_object(Some(&credentials), key);
        put.headers_mut().insert(CONTENT_MD5, checksum.clone());
        let request = Request::builder().method(Method::PUT).header(CONTENT_MD5, checksum);
        self.send(request, put.sign(SIGNED_FOR).as_str(), content, TRANSFER_WITHIN).await.map(drop)
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<Bytes>, Failure> {
        let url = self.bucket.get_object(Some(&self.credentials().await?), key).sign(SIGNED_FOR);
        let request = Request::builder().method(Method::GET);
        self.send(request, url.as_str(), Bytes::new(), TRANSFER_WITHIN).await
    }

    pub(super) async fn delete(&self, key: &str) -> Result<(), Failure> {
        let url = self.bucket.delete_object(Some(&self.credentials().await?), key).sign(SIGNED_FOR);
        let request = Request::builder().method(Method::DELETE);
        self.send(request, url.as_str(), Bytes::new(), ANSWER_WITHIN).await.map(drop)
    }

    /// A page is short only at the end of the list, however few keys the server gives at a time.
    pub(super) async fn list(&self, prefix: &str, after: &str) -> Result<Page, Failure> {
        let credentials = self.credentials().await?;
        let (mut objects, mut token) = (Vec::new(), None::<String>);
        let began = Instant::now();
        for _ in 0..LIST_REQUESTS_MAX {
            let mut list = self.bucket.list_objects_v2(Some(&credentials));
            list.with_prefix(prefix);
            list.with_max_keys(PAGE_MAX - objects.len());
            match token {
                Some(token) => list.with_continuation_token(token),
                None if after.is_empty() => {}
                None => list.with_start_after(after),
            }
            let url = list.sign(SIGNED_FOR);
            let request = Request::builder().method(Method::GET);
            let body = self.send(request, url.as_str(), Bytes::new(), ANSWER_WITHIN).await?;
            let part = listed(&String::from_utf8_lossy(&body.unwrap_or_default()))?;
            objects.extend(part.contents.into_iter().map(|object| Object {
                key: object.key,
                bytes: object.size.unwrap_or_default(),
                at_risk: false,
                stored_ms: object.last_modified.and_then(|time| {
                    time.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok()
                }),
            }));
            token = part.next_continuation_token;
            if token.is_none() || objects.len() >= PAGE_MAX {
                return Ok(Page { objects, has_more: token.is_some(), is_full: false });
            }
            if began.elapsed() > TRANSFER_WITHIN {
                break;
            }
        }
        Err(Failure::Silent("the list of S3 does not come to an end".into()))
    }

    async fn credentials(&self) -> Result<Credentials, Failure> {
        let storage::S3 { secret_key_file, secret_key, .. } = &self.section;
        let text = node_clients::secret_file::read(Some(secret_key_file), secret_key).await;
        self.section.credentials(&text.0).map_err(Failure::Silent)
    }

    /// The body of the answer; `None` if the bucket has no such key.
    async fn send(
        &self,
        request: Builder,
        url: &str,
        content: Bytes,
        within: Duration,
    ) -> Result<Option<Bytes>, Failure> {
        Ok(self.exchange(request, url, content, within).await?.map(Response::into_body))
    }

    async fn exchange(
        &self,
        request: Builder,
        url: &str,
        content: Bytes,
        within: Duration,
    ) -> Result<Option<Response<Bytes>>, Failure> {
        let url = HttpUrl::parse(url).map_err(Failure::Rejected)?;
        let is_put = request.method_ref() == Some(&Method::PUT);
        let request = request.uri(url.target);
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
            return Ok(Some(Response::from_parts(head, body)));
        }
        // The rest of the text may repeat the signature.
        let text = String::from_utf8_lossy(&body);
        let code = element(&text, "Code");
        if head.status == StatusCode::NOT_FOUND && code == Some("NoSuchKey") && !is_put {
            return Ok(None);
        }
        let remedy = match head.status.as_u16() {
            _ if code == Some("ExpiredToken") => "renew the credentials in `secret_key_file`",
            401 | 403 => "check `access_key`, `secret_key_file`, `region`, and the clock",
            404 => "create the bucket, or mend `bucket`",
            300..=400 => "check `url`, `region` and `virtual_host`",
            _ => "see its log",
        };
        let code = shortened(code.unwrap_or_default().as_bytes());
        Err(Failure::Silent(format!("S3 answers {} ({code}): {remedy}", head.status)))
    }
}

/// A bucket with Object Lock demands this checksum. Hashing here would hold up the calls of this
/// thread.
async fn checksum_of(content: Bytes) -> Result<String, Failure> {
    let checksum = tokio::task::spawn_blocking(move || STANDARD.encode(Md5::digest(content)));
    checksum.await.map_err(|error| Failure::Silent(error.to_string()))
}

/// The text of the first XML element of this name, in whatever namespace.
fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    xml.split_once(&format!("<{name}>"))?.1.split('<').next()
}

/// Reads a list. The library demands the XML namespace of AWS, and other servers write their own
/// or none, so the root element is replaced.
fn listed(text: &str) -> Result<ListObjectsV2Response, Failure> {
    const ROOT: &str = r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">"#;
    let unread = |why: &str| Failure::Silent(format!("the list of S3 cannot be read: {why}"));
    let root = text.split_once("<ListBucketResult").and_then(|(_, rest)| rest.split_once('>'));
    let whole = root.filter(|(_, rest)| rest.contains("</ListBucketResult"));
    let (_, rest) = whole.ok_or_else(|| unread("it is no whole ListBucketResult"))?;
    ListObjectsV2::parse_response(&format!("{ROOT}{rest}")).map_err(|it| unread(&it.to_string()))
}

#[cfg(test)]
mod tests;
