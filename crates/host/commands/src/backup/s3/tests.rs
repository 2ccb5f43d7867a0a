//! Tests transfers with a local S3 server. Each test chooses which requests fail.

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use object_store::RetryConfig;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::*;

/// A pseudo-status that makes the server close the connection without a response.
const DISCONNECT: u16 = 0;
/// A pseudo-status that makes the server keep the connection open without a response.
const STALL: u16 = 1;

type Requests = Arc<Mutex<Vec<String>>>;

/// Returns an S3 location for tests, with the S3 client's built-in retries disabled.
fn locate(endpoint: &str, ca_bundle: &str) -> Result<Location, S3Error> {
    let variables = [
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_CA_BUNDLE", ca_bundle),
        ("AWS_ACCESS_KEY_ID", "test"),
        ("AWS_SECRET_ACCESS_KEY", "test"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
    ];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let mut location = Location::new("s3://bucket/key", variables.into_iter())?;
    location.settings = location.settings.with_retry(RetryConfig {
        max_retries: 0,
        ..RetryConfig::default()
    });
    Ok(location)
}

fn read_request(stream: impl Read) -> io::Result<String> {
    let (mut stream, mut request) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut request)? > 2 {}
    let length = request
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let length = length.map_or(0, |length| length.parse::<u64>().unwrap());
    stream.take(length).read_to_string(&mut request)?;
    Ok(request)
}

/// Responds as if the object contained `abc`.
fn respond(mut stream: impl Write, request: &str, status: u16) {
    let body = if request.starts_with("POST") {
        "<Result><UploadId>1</UploadId><ETag>0</ETag></Result>"
    } else {
        "abc"
    };
    let response = format!(
        "HTTP/1.1 {status} Status\r\nconnection: close\r\netag: 0\r\ncontent-range: bytes 0-2/3\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).unwrap();
    stream.flush().unwrap();
}

/// Starts a mock S3 server. The callback `fault` receives each request. It returns an HTTP status to make the request fail, or
/// `None` to let it succeed.
fn serve(mut fault: impl FnMut(&str) -> Option<u16> + Send + 'static) -> (Location, Requests) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let requests = Requests::default();
    let log = Arc::clone(&requests);
    std::thread::spawn(move || {
        while let Ok((stream, _)) = listener.accept() {
            let request = read_request(&stream).unwrap();
            log.lock().unwrap().push(request.clone());
            let success = if request.starts_with("GET") { 206 } else { 200 };
            match fault(&request).unwrap_or(success) {
                DISCONNECT => {}
                STALL => std::mem::forget(stream),
                status => respond(&stream, &request, status),
            }
        }
    });
    (locate(&endpoint, "").unwrap(), requests)
}

/// Uploads the parts `abc` and `de`.
fn upload(location: Location, interrupt: &Interrupt) -> io::Result<u64> {
    let mut upload = Upload::begin(location, 0, interrupt)?;
    upload.part_size = 3;
    upload.write_all(b"abcde")?;
    upload.commit()
}

fn count(requests: &Requests, texts: &[&str]) -> usize {
    let requests = requests.lock().unwrap();
    requests
        .iter()
        .filter(|request| texts.iter().all(|text| request.contains(*text)))
        .count()
}

#[test]
fn the_part_size_follows_the_expected_size() {
    let mib = |gib: u64| part_size(gib << 30).unwrap() >> 20;
    assert_eq!(
        [0, 562, 563, 1024, 5120, 45_000].map(mib),
        [64, 64, 65, 117, 583, 5120]
    );
    assert!(part_size(u64::MAX).is_err());
    let (location, requests) = serve(|_| None);
    let refused = Upload::begin(location, 45_001 << 30, &Interrupt::default());
    assert!(matches!(refused, Err(S3Error::TooLarge { gib: 45_001 })));
    assert_eq!(count(&requests, &[]), 0);
}

#[test]
fn a_failed_part_is_repeated_with_its_number_and_checksum() {
    let mut faults = [503, DISCONNECT].into_iter();
    let (location, requests) =
        serve(move |request| request.strip_suffix("abc").and_then(|_| faults.next()));
    assert_eq!(upload(location, &Interrupt::default()).unwrap(), 5);
    // The SHA-256 of `abc`, from FIPS 180-2.
    let checksum = "x-amz-checksum-sha256: ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=";
    assert_eq!(count(&requests, &["partNumber=1&", checksum]), 3);
    assert_eq!(count(&requests, &["partNumber=2&", "\r\n\r\nde"]), 1);
}

#[test]
fn a_denied_part_is_not_repeated() {
    let (location, requests) = serve(|request| request.ends_with("abc").then_some(403));
    assert!(upload(location, &Interrupt::default()).is_err());
    assert_eq!(count(&requests, &["\r\n\r\nabc"]), 1);
}

#[test]
fn a_server_that_rejects_checksums_gets_none() {
    let (location, _) = serve(|request| request.contains("x-amz-checksum-sha256").then_some(501));
    assert_eq!(upload(location, &Interrupt::default()).unwrap(), 5);
}

#[test]
fn an_interrupt_ends_a_stalled_upload_and_deletes_its_parts() {
    let interrupt = Interrupt::default();
    let signal = interrupt.clone();
    let (location, requests) = serve(move |request| {
        request.ends_with("abc").then(|| {
            signal.trigger();
            STALL
        })
    });
    assert_eq!(
        upload(location, &interrupt).unwrap_err().to_string(),
        "interrupted"
    );
    // Expect two aborted uploads: the initial test upload (the probe) and the real upload.
    assert_eq!(count(&requests, &["DELETE /bucket/key?uploadId=1"]), 2);
}

#[test]
fn a_failed_range_is_repeated() {
    let mut faults = [DISCONNECT, 500].into_iter();
    let (location, _) =
        serve(move |request| request.strip_prefix("GET").and_then(|_| faults.next()));
    let download = Download::open(location, &Interrupt::default()).unwrap();
    assert_eq!(io::read_to_string(download).unwrap(), "abc");
}

#[test]
fn deletion_needs_no_bulk_delete() {
    let (location, requests) = serve(|_| None);
    delete(location).unwrap();
    assert_eq!(count(&requests, &["DELETE /bucket/key "]), 1);
}

#[test]
#[cfg_attr(
    target_os = "macos",
    ignore = "macOS refuses certificates with such a long validity"
)]
fn the_ca_bundle_is_trusted() {
    let key = rcgen::KeyPair::generate().unwrap();
    let parameters = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let certificate = parameters.self_signed(&key).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("https://{}", listener.local_addr().unwrap());
    let bundle = tempfile::NamedTempFile::new().unwrap();
    let path = bundle.path().to_str().unwrap();
    assert!(matches!(
        locate(&endpoint, path),
        Err(S3Error::CaBundle(..))
    ));
    std::fs::write(path, certificate.pem()).unwrap();

    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    #[expect(deprecated, reason = "the client has installed the provider")]
    let config = ServerConfig::builder().with_no_client_auth();
    let config = Arc::new(
        config
            .with_single_cert(vec![certificate.der().clone()], key)
            .unwrap(),
    );
    std::thread::spawn(move || {
        while let Ok((stream, _)) = listener.accept() {
            let mut stream =
                StreamOwned::new(ServerConnection::new(Arc::clone(&config)).unwrap(), stream);
            if let Ok(request) = read_request(&mut stream) {
                respond(stream, &request, 200);
            }
        }
    });
    assert!(delete(locate(&endpoint, "").unwrap()).is_err());
    delete(locate(&endpoint, path).unwrap()).unwrap();
}
