//! The examples of RFC 7616 §3.9.1, and damaged copies of them.

use super::{Algorithm, Fields};

const EXAMPLES: [(Algorithm, &str); 2] = [
    (Algorithm::Md5, "8ca523f5e9506fed4657c9700eebdbec"),
    (Algorithm::Sha256, "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1"),
];

#[test]
fn the_examples_prove_their_password_and_no_part_of_them_does() {
    for (algorithm, response) in EXAMPLES {
        let header = format!(
            "digest Username = \"Mu\\fasa\",realm=\"http-auth@example.org\", other=\"a,\\\"b\", \
             uri=\"/dir/index.html\", nonce=\"7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v\", \
             nc=00000001 , cnonce=\"f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ\", qop=\"auth\", \
             response={response}"
        );
        let proves = |header: &str, password: &str| {
            Fields::read(header.as_bytes()).is_some_and(|it| {
                it.prove(algorithm, &algorithm.hash(&[&it.username, &it.realm, password]), "GET")
            })
        };
        assert!(proves(&header, "Circle of Life"));
        assert!(!proves(&header, "circle of life"));
        assert!((0..header.len()).all(|end| !proves(&header[..end], "Circle of Life")));
        assert!(!proves(&format!("{header}, username=Mufasa"), "Circle of Life"));
    }
}
