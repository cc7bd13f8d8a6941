//! Every kind of storage does the same, and two folders come to agree whatever one of them missed.

use std::fs;
use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use test_support::scratch::Scratch;
use test_support::servers::free_port;
use test_support::servers::s3::{ACCESS_KEY, BUCKET, S3Server, SECRET_KEY};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::channel::{self, Request};
use super::*;

const SECRET: [u8; 32] = [7; 32];

fn knowing(secret: [u8; 32]) -> Keyring {
    vocab::TokenSecret::new(secret).into()
}

/// Two folders that are each other's mirror. `host` keeps the ports of a test its own.
fn pair(scratch: &Scratch, host: u8) -> [Section; 2] {
    let addresses = [(); 2].map(|()| SocketAddr::from(([127, 0, 83, host], free_port())));
    [0, 1].map(|index| Section {
        folder: Some(scratch.path().join(index.to_string())),
        listen: Some(addresses[index]),
        mirror: Some(addresses[1 - index]),
        ..Section::default()
    })
}

fn through(servers: impl IntoIterator<Item = SocketAddr>, secret: [u8; 32]) -> Storage {
    let section = Section { servers: servers.into_iter().collect(), ..Section::default() };
    Storage::open(&section, knowing(secret)).unwrap()
}

fn volume(storage: &Storage) -> &Arc<Volume> {
    let Backend::Folder(Keeper::Here(volume)) = &storage.0 else { panic!("it has no folder") };
    volume
}

async fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "waited in vain for {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn start(section: &Section) -> Storage {
    until("the lock and the port", || Storage::open(section, knowing(SECRET)).ok()).await
}

async fn stop(storage: Storage) {
    let volume = Arc::downgrade(volume(&storage));
    drop(storage);
    until("the end of a volume", || (volume.strong_count() == 0).then_some(())).await;
}

async fn agreed(both: [&Storage; 2], objects: u64) {
    let agrees = |status: StorageStatus| {
        status.at_risk == 0 && status.objects == objects && status.mirror_trouble.is_none()
    };
    until("agreement", || both.iter().all(|it| agrees(volume(it).status())).then_some(())).await;
}

async fn ask(storage: &Storage, body: Value) -> Result<Value, Failure> {
    let reply = service::answer(storage, body.to_string().as_bytes()).await?;
    Ok(serde_json::from_slice(&reply).unwrap())
}

async fn conforms(storage: &Storage) {
    let (large, odd): (Bytes, _) = ((0..=250).cycle().take(6_000_000).collect(), "a@b/+49=2F~.wav");
    for (key, content) in [(odd, "old".into()), (odd, large), ("a@b/empty", Bytes::new())] {
        storage.put(key, content.clone()).await.unwrap();
        assert_eq!(storage.get(key).await, Ok(Some(content)));
    }
    ask(storage, json!({ "put": "a@bc", "text": "ü" })).await.unwrap();
    assert_eq!(ask(storage, json!({ "get": "a@bc" })).await, Ok(json!({ "text": "ü" })));
    let listed = async |prefix, after| {
        let objects = storage.list(prefix, after).await.unwrap().objects;
        objects.iter().map(|it| format!("{} {}", it.key, it.bytes)).collect::<Vec<_>>()
    };
    assert_eq!(listed("a@b/", "").await, ["a@b/+49=2F~.wav 6000000", "a@b/empty 0"]);
    assert_eq!(listed("a@b/", odd).await, ["a@b/empty 0"]);
    assert!(listed("nobody/", "").await.is_empty());
    for wrong in [json!({ "get": odd }), json!({ "lst": "" }), json!({ "delete": "../x" })] {
        assert!(matches!(ask(storage, wrong).await, Err(Failure::Rejected(_))));
    }
    ask(storage, json!({ "delete": [odd, odd, "a@b/empty", "a@bc"] })).await.unwrap();
    assert_eq!(storage.get(odd).await, Ok(None));
    assert!(listed("a@b/", "").await.is_empty());
}

#[tokio::test]
async fn a_folder_conforms_also_through_the_second_of_two_servers() {
    let scratch = Scratch::in_memory("storage-conforms");
    let [section, dead] = pair(&scratch, 1);
    let here = start(&section).await;
    conforms(&here).await;
    conforms(&through(dead.listen.into_iter().chain(section.listen), SECRET)).await;
}

#[tokio::test]
#[ignore = "needs rclone"]
async fn a_bucket_conforms_and_names_what_is_amiss() {
    let scratch = Scratch::new("storage-s3");
    let server = S3Server::start(scratch.path());
    let file = scratch.path().join("secret");
    let open = |bucket: &str| {
        let s3 = json!({
            "url": server.url, "bucket": bucket, "access_key": ACCESS_KEY, "secret_key_file": file
        });
        Storage::open(&serde_json::from_value(json!({ "s3": s3 })).unwrap(), knowing(SECRET))
            .unwrap()
    };
    let storage = open(BUCKET);
    fs::write(&file, "another").unwrap();
    assert!(storage.get("a").await.unwrap_err().to_string().contains("secret_key_file"));
    fs::write(&file, format!("\u{feff}{SECRET_KEY}\r\n")).unwrap();
    conforms(&storage).await;
    assert!(open("other").get("a").await.unwrap_err().to_string().contains("create the bucket"));
}

#[tokio::test]
async fn both_folders_have_a_put_and_each_catches_up_with_what_it_missed() {
    let scratch = Scratch::in_memory("storage-mirrors");
    let sections = pair(&scratch, 2);
    let (one, two) = (start(&sections[0]).await, start(&sections[1]).await);
    for key in ["box/kept", "box/deleted", "box/changed"] {
        one.put(key, "first".into()).await.unwrap();
        assert_eq!(fs::read(scratch.path().join("1").join(key)).unwrap(), b"first");
    }
    agreed([&one, &two], 3).await;

    stop(one).await;
    two.delete("box/deleted").await.unwrap();
    two.put("box/changed", "second".into()).await.unwrap();
    assert!(two.list("box/changed", "").await.unwrap().objects[0].at_risk);
    assert!(volume(&two).status().mirror_trouble.is_some());
    volume(&two).folder.forget_deletions(u64::MAX).unwrap();
    stop(two).await;
    let one = start(&sections[0]).await;
    one.put("box/alone", "third".into()).await.unwrap();
    let two = start(&sections[1]).await;
    agreed([&one, &two], 3).await;
    assert_eq!(one.get("box/changed").await, Ok(Some("second".into())));
    assert_eq!(two.get("box/alone").await, Ok(Some("third".into())));
    assert!(!scratch.path().join("0/box/deleted").exists());
    volume(&two).folder.forget_deletions(u64::MAX).unwrap();
    assert_eq!(volume(&two).status().deletions, 0);

    stop(one).await;
    fs::remove_dir_all(scratch.path().join("0")).unwrap();
    agreed([&start(&sections[0]).await, &two], 3).await;
}

/// Copies a folder as a snapshot of its disk would.
fn copy_folder(scratch: &Scratch, from: &str, to: &str) {
    drop(fs::remove_dir_all(scratch.path().join(to)));
    let mut copy = std::process::Command::new("cp");
    assert!(copy.args(["-a", from, to]).current_dir(scratch.path()).status().unwrap().success());
}

#[tokio::test]
async fn a_folder_from_a_snapshot_brings_nothing_deleted_back_and_loses_nothing_new() {
    let scratch = Scratch::in_memory("storage-snapshot");
    let sections = pair(&scratch, 43);
    let one = start(&sections[0]).await;
    let two = start(&sections[1]).await;
    for key in ["box/kept", "box/deleted"] {
        one.put(key, "old".into()).await.unwrap();
    }
    stop(two).await;
    one.put("box/never-copied", "old".into()).await.unwrap();
    stop(one).await;
    copy_folder(&scratch, "0", "snapshot");
    fs::remove_file(scratch.path().join("0/box/never-copied")).unwrap();

    let one = start(&sections[0]).await;
    let two = start(&sections[1]).await;
    two.put("box/later", "new".into()).await.unwrap();
    two.delete("box/deleted").await.unwrap();
    agreed([&one, &two], 2).await;
    volume(&two).folder.forget_deletions(u64::MAX).unwrap();
    assert_eq!(volume(&two).status().deletions, 0);
    stop(one).await;
    stop(two).await;

    copy_folder(&scratch, "snapshot", "0");
    let one = start(&sections[0]).await;
    one.put("box/alone", "new".into()).await.unwrap();
    let two = start(&sections[1]).await;
    agreed([&one, &two], 4).await;
    for storage in [&one, &two] {
        let objects = storage.list_all("").await.unwrap();
        let keys: Vec<_> = objects.iter().map(|object| object.key.as_str()).collect();
        assert_eq!(keys, ["box/alone", "box/kept", "box/later", "box/never-copied"]);
    }
}

#[tokio::test]
async fn a_lost_file_and_a_key_that_is_used_again_are_not_taken_for_deleted() {
    let scratch = Scratch::in_memory("storage-lost");
    let sections = pair(&scratch, 44);
    let one = start(&sections[0]).await;
    let two = start(&sections[1]).await;
    one.put("box/lost", "old".into()).await.unwrap();
    stop(one).await;
    stop(two).await;
    fs::remove_dir_all(scratch.path().join("1/box")).unwrap();
    let one = start(&sections[0]).await;
    let two = start(&sections[1]).await;
    agreed([&one, &two], 1).await;

    // A key is used again after its deletion was forgotten, while the mirror is away.
    two.delete("box/lost").await.unwrap();
    agreed([&one, &two], 0).await;
    [&one, &two].iter().for_each(|it| volume(it).folder.forget_deletions(u64::MAX).unwrap());
    stop(two).await;
    one.put("box/lost", "new".into()).await.unwrap();
    agreed([&one, &start(&sections[1]).await], 1).await;
}

#[tokio::test]
async fn a_zeroed_message_is_replaced_by_the_mirrors() {
    let scratch = Scratch::in_memory("storage-zeroed");
    let sections = pair(&scratch, 46);
    let one = start(&sections[0]).await;
    let two = start(&sections[1]).await;
    let sound = Bytes::from("RIFF and the rest of a sound");
    one.put("box/1.wav", sound.clone()).await.unwrap();
    agreed([&one, &two], 1).await;
    let files = ["0", "1"].map(|folder| scratch.path().join(folder).join("box/1.wav"));
    let zeros = Bytes::from(vec![0; sound.len()]);
    stop(one).await;
    fs::write(&files[0], &zeros).unwrap();
    let later = std::time::SystemTime::now() + Duration::from_secs(1);
    fs::File::open(&files[0]).unwrap().set_modified(later).unwrap();
    let one = start(&sections[0]).await;
    agreed([&one, &two], 1).await;
    assert_eq!(fs::read(&files[1]).unwrap(), sound);
    assert_eq!(one.get("box/1.wav").await, Ok(Some(sound.clone())));
    assert_eq!(fs::read(&files[0]).unwrap(), sound);

    files.iter().for_each(|file| fs::write(file, &zeros).unwrap());
    assert_eq!(one.get("box/1.wav").await, Ok(Some(zeros)), "neither asks the other for ever");
}

#[tokio::test]
async fn recordings_give_way_to_voicemail_and_a_list_says_when_no_message_fits() {
    let scratch = Scratch::in_memory("storage-reserve");
    let [mut section, _] = pair(&scratch, 45);
    section.bytes_max = NonZeroU64::new(1_000);
    let storage = start(&section).await;
    let is_full = async || ask(&storage, json!({ "list": "box/" })).await.unwrap()["full"] == true;
    storage.put("recordings/1", vec![0; 950].into()).await.unwrap();
    let refused = storage.put("recordings/2", vec![0; 1].into()).await;
    assert!(matches!(refused, Err(Failure::Rejected(_))), "{refused:?}");
    assert!(!is_full().await);
    let piece = format!("pieces/{:032}/1", 0);
    storage.put(&piece, vec![0; 40].into()).await.unwrap();
    storage.put("box/message", vec![0; 40].into()).await.unwrap();
    storage.delete(&piece).await.unwrap();
    assert!(is_full().await);
    storage.delete("recordings/1").await.unwrap();
    assert!(!is_full().await);
}

#[tokio::test]
async fn more_than_a_page_is_compared_and_listed() {
    let scratch = Scratch::in_memory("storage-pages");
    let sections = pair(&scratch, 3);
    for (site, count) in [("0", 1_100), ("1", 1_098)] {
        fs::create_dir_all(scratch.path().join(site).join("box")).unwrap();
        for name in 0..count {
            let file = fs::File::create(scratch.path().join(format!("{site}/box/{name:04}")));
            file.unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        }
    }
    let (one, two) = (start(&sections[0]).await, start(&sections[1]).await);
    agreed([&one, &two], 1_100).await;
    let first = ask(&two, json!({ "list": "box/" })).await.unwrap();
    let objects = first["objects"].as_array().unwrap();
    let after = &objects.last().unwrap()["name"];
    let second = ask(&two, json!({ "list": "box/", "after": after })).await.unwrap();
    assert!(first["more"] == true && second["more"] == false);
    assert_eq!(objects.len() + second["objects"].as_array().unwrap().len(), 1_100);
}

#[tokio::test]
async fn a_folder_takes_nothing_beyond_its_bounds_or_outside_itself() {
    let scratch = Scratch::in_memory("storage-bounds");
    let [mut section, _] = pair(&scratch, 4);
    (section.bytes_max, section.objects_max) = (NonZeroU64::new(10), NonZeroU64::new(2));
    let storage = start(&section).await;
    storage.put("a/b", "12345678".into()).await.unwrap();
    let outside = scratch.path().join("outside").display().to_string();
    let version = folder::Version { ms: 1, is_deleted: false, bytes: 0 };
    for key in ["../outside", &outside, "", ".lock", "a//c", "a,c", "a", "a/b/c", &"x".repeat(256)]
    {
        for request in [
            Request::Put { key: key.into(), is_passed_on: false },
            Request::Copy { key: key.into(), version },
        ] {
            let answer =
                channel::ask(section.listen.unwrap(), &knowing(SECRET), &request, &Bytes::new())
                    .await;
            assert!(matches!(answer, Err(Failure::Rejected(_))), "{request:?}: {answer:?}");
        }
    }
    for (key, content, fits) in [("c", "123", false), ("c", "12", true), ("d", "", false)] {
        assert_eq!(storage.put(key, content.into()).await.is_ok(), fits, "{key} {content}");
    }
    assert_eq!(volume(&storage).status().full, 2);
    storage.delete("a/b").await.unwrap();
    storage.put("a", "12345678".into()).await.unwrap();
}

#[tokio::test]
async fn without_the_secret_nothing_is_read_and_nothing_is_played_again() {
    let scratch = Scratch::in_memory("storage-secret");
    let [section, _] = pair(&scratch, 5);
    let (storage, address) = (start(&section).await, section.listen.unwrap());
    let refused = through([address], [8; 32]).list("", "").await.unwrap_err();
    assert!(refused.to_string().contains("`site.secret`"), "{refused}");

    let between = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = through(between.local_addr(), SECRET);
    let carried = tokio::spawn(async move {
        let (mut from_client, mut to_client) = between.accept().await.unwrap().0.into_split();
        let (mut from_server, mut to_server) =
            TcpStream::connect(address).await.unwrap().into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
        let mut seen = Vec::new();
        while let Ok(count @ 1..) = from_client.read_buf(&mut seen).await {
            to_server.write_all(&seen[seen.len() - count..]).await.unwrap();
        }
        seen
    });
    client.put("private", "private".into()).await.unwrap();
    let seen = carried.await.unwrap();
    assert!(seen.starts_with(&[22, 3]), "it is TLS");
    assert!(!String::from_utf8_lossy(&seen).contains("private"));
    storage.delete("private").await.unwrap();
    let mut again = TcpStream::connect(address).await.unwrap();
    again.write_all(&seen).await.unwrap();
    until("two refusals", || (volume(&storage).status().turned_away == 2).then_some(())).await;
    assert_eq!(storage.get("private").await, Ok(None));
}

#[tokio::test]
async fn ends_that_are_one_step_of_a_rotation_apart_agree_and_no_others() {
    let scratch = Scratch::in_memory("storage-rotation");
    let ([section, _], server, client) = (pair(&scratch, 21), knowing(SECRET), knowing(SECRET));
    let (_storage, address) =
        (Storage::open(&section, server.clone()).unwrap(), section.listen.unwrap());
    for (there, secret) in node_base::keyring::rotation().into_iter().enumerate() {
        server.set(secret);
        for (here, secret) in node_base::keyring::rotation().into_iter().enumerate() {
            client.set(secret);
            let asked = channel::ask(
                address,
                &client,
                &Request::Get { key: "a".into(), is_passed_on: false },
                &Bytes::new(),
            )
            .await;
            assert_eq!(asked.is_ok(), here.abs_diff(there) <= 1, "{here} asks {there}: {asked:?}");
        }
    }
}

#[tokio::test]
async fn the_mirror_stands_in_for_a_disk_that_fails_or_hangs() {
    let scratch = Scratch::in_memory("storage-stand-in");
    let sections = pair(&scratch, 40);
    let bad = start(&sections[0]).await;
    let good = start(&sections[1]).await;
    let tap = through(sections[0].listen, SECRET);
    let keeps = async |key: &str| {
        let message = Bytes::from(vec![7; if key == "hung" { 2 * source::PART_BYTES } else { 7 }]);
        tap.put(key, message.clone()).await.unwrap();
        assert_eq!(volume(&bad).folder.version(key), None);
        assert_eq!(bad.list_all(key).await.unwrap().len(), 1);
        assert!(bad.get(key).await == Ok(Some(message)));
    };
    agreed([&bad, &good], 0).await;

    let (release, released) = std::sync::mpsc::channel::<()>();
    let hang = volume(&bad).on_disk(move |_| Ok(released.recv()));
    let meanwhile = async {
        keeps("hung").await;
        drop(release);
    };
    tokio::join!(hang, meanwhile).0.unwrap().unwrap_err();
    agreed([&bad, &good], 1).await;

    let rename = |from, to| fs::rename(scratch.path().join(from), scratch.path().join(to)).unwrap();
    rename("0", "0.away");
    keeps("failed").await;
    rename("0.away", "0");
    agreed([&bad, &good], 2).await;

    rename("0", "0.away");
    rename("1", "1.away");
    assert!(tap.put("nowhere", Bytes::new()).await.is_err());
    assert_eq!(volume(&good).status().turned_away, 0, "a request went round in circles");
}

#[tokio::test]
async fn without_a_mirror_an_object_is_read_while_a_write_hangs() {
    let scratch = Scratch::in_memory("storage-passing");
    let [section, _] = pair(&scratch, 41);
    let storage = start(&section).await;
    storage.put("prompt", "hello".into()).await.unwrap();
    let (release, released) = std::sync::mpsc::channel();
    let hang =
        volume(&storage).on_disk(move |_| Ok(released.recv_timeout(Duration::from_secs(30))));
    let meanwhile = async {
        assert_eq!(storage.get("prompt").await, Ok(Some("hello".into())));
        release.send(()).expect("the write still hangs");
    };
    tokio::join!(hang, meanwhile).0.unwrap().unwrap();
}

#[tokio::test]
async fn a_large_object_reaches_the_mirror_and_one_beyond_the_bound_is_refused() {
    let scratch = Scratch::in_memory("storage-large");
    let mut sections = pair(&scratch, 42);
    sections[0].bytes_max = NonZeroU64::new(4_000_000);
    let both = [start(&sections[0]).await, start(&sections[1]).await];
    let tap = through(sections[0].listen, SECRET);
    let large: Bytes = (0..=250).cycle().take(2_500_000).collect();
    tap.put("first", large.clone()).await.unwrap();
    agreed(both.each_ref(), 1).await;
    assert!(fs::read(scratch.path().join("1/first")).unwrap() == large);
    assert!(matches!(tap.put("second", large).await, Err(Failure::Rejected(_))));
}
