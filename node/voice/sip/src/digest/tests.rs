//! Test vectors and behaviour tests for digest authentication.

use super::*;
use std::time::Duration;

const PHONE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 7));
const OTHER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 8));

/// The verifier's challenge as parsed by a phone at [`PHONE`].
fn client_challenge(verifier: &Verifier, algorithm: Algorithm, now: SystemTime) -> ClientChallenge {
    let challenge = Challenge { realm: "demo.invalid".to_owned(), algorithms: vec![algorithm] };
    let values = challenge.header_values(verifier, PHONE, now, false);
    ClientChallenge::parse(&values[0]).expect("valid challenge")
}

fn respond_to(challenge: &ClientChallenge, password: &str) -> DigestResponse {
    let value = authorize(challenge, "1001", password, "REGISTER", "sip:demo.invalid");
    DigestResponse::parse(&value).expect("valid digest response")
}

fn digest_response(verifier: &Verifier, algorithm: Algorithm, password: &str, now: SystemTime) -> DigestResponse {
    respond_to(&client_challenge(verifier, algorithm, now), password)
}

fn verdict(verifier: &Verifier, digest: &DigestResponse, now: SystemTime) -> DigestVerdict {
    verdict_from(verifier, digest, PHONE, now)
}

fn verdict_from(verifier: &Verifier, digest: &DigestResponse, source: IpAddr, now: SystemTime) -> DigestVerdict {
    let secret = ha1(digest.algorithm, "1001", "demo.invalid", "secret");
    verifier.verify(digest, source, "REGISTER", &secret, now)
}

#[test]
fn matches_rfc_7616_section_3_9_1_example() {
    for (algorithm, response) in [
        (Algorithm::Md5, "8ca523f5e9506fed4657c9700eebdbec"),
        (Algorithm::Sha256, "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1"),
    ] {
        let digest = DigestResponse {
            user: "Mufasa".to_owned(),
            realm: "http-auth@example.org".to_owned(),
            algorithm,
            nonce: "7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v".to_owned(),
            uri: "/dir/index.html".to_owned(),
            response: String::new(),
            qop: Some("auth".to_owned()),
            nc: "00000001".to_owned(),
            cnonce: "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ".to_owned(),
        };
        let secret = ha1(algorithm, "Mufasa", "http-auth@example.org", "Circle of Life");
        assert_eq!(response_hash(&digest, "GET", &secret).as_str(), response);
    }
}

#[test]
fn matches_corrected_rfc_7616_section_3_9_2_example() {
    // Erratum 4897: the RFC's values were computed with a different truncation of SHA-512.
    let digest = DigestResponse {
        user: "J\u{e4}s\u{f8}n Doe".to_owned(),
        realm: "api@example.org".to_owned(),
        algorithm: Algorithm::Sha512_256,
        nonce: "5TsQWLVdgBdmrQ0XsxbDODV+57QdFR34I9HAbC/RVvkK".to_owned(),
        uri: "/doe.json".to_owned(),
        response: String::new(),
        qop: Some("auth".to_owned()),
        nc: "00000001".to_owned(),
        cnonce: "NTg6RKcb9boFIAS3KrFK9BGeh+iDa/sm6jUMp2wds69v".to_owned(),
    };
    let secret = ha1(digest.algorithm, &digest.user, &digest.realm, "Secret, or not?");
    assert_eq!(
        response_hash(&digest, "GET", &secret).as_str(),
        "3798d4131c277846293534c3edc11bd8a5e4cdcbff78b05db9d95eeb1cec68a5"
    );
}

#[test]
fn matches_rfc_2617_section_3_5_example() {
    let digest = DigestResponse {
        user: "Mufasa".to_owned(),
        realm: "testrealm@host.com".to_owned(),
        algorithm: Algorithm::Md5,
        nonce: "dcd98b7102dd2f0e8b11d0f600bfb0c093".to_owned(),
        uri: "/dir/index.html".to_owned(),
        response: String::new(),
        qop: Some("auth".to_owned()),
        nc: "00000001".to_owned(),
        cnonce: "0a4f113b".to_owned(),
    };
    let secret = ha1(digest.algorithm, "Mufasa", &digest.realm, "Circle Of Life");
    let response = response_hash(&digest, "GET", &secret);
    assert_eq!(response.as_str(), "6629fae49393a05397450978507c4ef1");
}

#[test]
fn verifies_passwords_with_md5_and_sha256() {
    let now = SystemTime::now();
    for algorithm in [Algorithm::Md5, Algorithm::Sha256] {
        let verifier = Verifier::new();
        let good = digest_response(&verifier, algorithm, "secret", now);
        assert_eq!(verdict(&verifier, &good, now), DigestVerdict::Valid);
        let bad = digest_response(&verifier, algorithm, "guess", now);
        assert_eq!(verdict(&verifier, &bad, now), DigestVerdict::Invalid);
    }
}

#[test]
fn replayed_or_expired_response_is_stale() {
    let now = SystemTime::now();
    let verifier = Verifier::new();
    let first = digest_response(&verifier, Algorithm::Md5, "secret", now);
    assert_eq!(verdict(&verifier, &first, now), DigestVerdict::Valid);
    assert_eq!(verdict(&verifier, &first, now), DigestVerdict::Stale);
    let old = digest_response(&verifier, Algorithm::Md5, "secret", now);
    let late = now + limits::NONCE_AGE_MAX + Duration::from_secs(1);
    assert_eq!(verdict(&verifier, &old, late), DigestVerdict::Stale);
}

#[test]
fn response_is_bound_to_verifier_and_source() {
    let now = SystemTime::now();
    let (issuer, other_node) = (Verifier::new(), Verifier::new());
    let response = digest_response(&issuer, Algorithm::Md5, "secret", now);
    assert_eq!(verdict(&other_node, &response, now), DigestVerdict::Stale);
    assert_eq!(verdict_from(&issuer, &response, OTHER, now), DigestVerdict::Stale);
    let mapped = "::ffff:192.0.2.7".parse().expect("valid address");
    assert_eq!(verdict_from(&issuer, &response, mapped, now), DigestVerdict::Valid);
    // Another node does not check the password at all, so it cannot be used as an oracle.
    let guess = digest_response(&issuer, Algorithm::Md5, "guess", now);
    assert_eq!(verdict(&other_node, &guess, now), DigestVerdict::Stale);
}

#[test]
fn response_without_qop_consumes_its_nonce() {
    let now = SystemTime::now();
    let verifier = Verifier::new();
    let challenge = client_challenge(&verifier, Algorithm::Md5, now);
    let legacy_challenge = ClientChallenge { qop: false, ..challenge.clone() };
    let digest = respond_to(&legacy_challenge, "secret");
    assert_eq!(digest.qop, None);
    assert_eq!(verdict(&verifier, &digest, now), DigestVerdict::Valid);
    assert_eq!(verdict(&verifier, &digest, now), DigestVerdict::Stale);
    let with_qop = respond_to(&challenge, "secret");
    assert_eq!(verdict(&verifier, &with_qop, now), DigestVerdict::Stale);
}

#[test]
fn nonce_is_reusable_with_increasing_counts() {
    let now = SystemTime::now();
    let verifier = Verifier::new();
    let mut digest = digest_response(&verifier, Algorithm::Md5, "secret", now);
    let secret = ha1(Algorithm::Md5, "1001", "demo.invalid", "secret");
    for count in 1..=20 {
        digest.nc = format!("{count:08x}");
        digest.response = response_hash(&digest, "REGISTER", &secret).as_str().to_owned();
        assert_eq!(verdict(&verifier, &digest, now), DigestVerdict::Valid, "{count}");
        assert_eq!(verdict(&verifier, &digest, now), DigestVerdict::Stale, "{count}");
    }
}

const NONCE: NonceId = NonceId { issued_s: 0, salt: 0 };

#[test]
fn nonce_counts_may_be_reordered_but_not_replayed() {
    let mut cache = ReplayCache::default();
    for (nc, fresh) in [
        (NonceUse::Count(1), true),
        (NonceUse::Count(3), true),
        (NonceUse::Count(2), true),
        (NonceUse::Count(2), false),
        (NonceUse::Count(256), true),
        (NonceUse::Count(3), false),
        (NonceUse::Once, false),
    ] {
        assert_eq!(cache.record(NONCE, nc, 0), fresh, "{nc:?}");
    }
}

#[test]
fn evicted_nonces_are_refused() {
    let mut cache = ReplayCache::default();
    let total = limits::NONCES_MAX as u64 + 10;
    let nonce = |n: u64| NonceId { issued_s: n / 1_000, salt: n as u32 };
    for n in 0..total {
        assert!(cache.record(nonce(n), NonceUse::Count(1), total / 1_000), "{n}");
    }
    assert_eq!(cache.counts.len(), limits::NONCES_MAX);
    assert_eq!(cache.order.len(), limits::NONCES_MAX);
    for n in 0..total {
        assert!(!cache.record(nonce(n), NonceUse::Count(1), total / 1_000), "{n} again");
    }
}

#[test]
fn nonce_is_evicted_only_after_expiry() {
    let mut cache = ReplayCache::default();
    let age = limits::NONCE_AGE_MAX.as_secs();
    for issued_s in 0..10 * age {
        assert!(cache.record(NonceId { issued_s, salt: 0 }, NonceUse::Count(1), issued_s));
        assert!(cache.order.len() as u64 <= age + 1, "at {issued_s} s");
        assert_eq!(cache.counts.len(), cache.order.len());
    }
    let oldest = NonceId { issued_s: 9 * age, salt: 0 };
    assert!(!cache.record(oldest, NonceUse::Count(1), 10 * age - 1), "an unexpired nonce must still be tracked");
}

#[test]
fn rejects_other_schemes_and_malformed_values() {
    for value in [
        "",
        "Digest",
        "Basic dXNlcjpwYXNz",
        "Digest username=\"a\"",
        "NoOneKnowsThisScheme opaque-data=here",
        "Digest username=\"a\", realm=\"r\", nonce=\"n\", uri=\"u\", response=\"x\", \
         algorithm=SHA-512-256",
    ] {
        assert_eq!(DigestResponse::parse(value), None, "{value}");
    }
}

#[test]
fn digest_uri_must_match_request_uri() {
    let is_local = |host: &str| matches!(host, "demo.invalid" | "127.0.0.1" | "127.0.0.2");
    let uri_matches = |uri: &str, target: &str| {
        let value = format!("Digest username=\"a\", realm=\"r\", nonce=\"n\", uri=\"{uri}\", response=\"x\"");
        let target = Uri::parse(target).expect("valid URI");
        DigestResponse::parse(&value).expect("valid digest response").matches_uri(&target, is_local)
    };
    for (uri, target) in [
        ("sip:4008@127.0.0.1", "sip:4008@127.0.0.1"),
        ("sip:4008@127.0.0.1:5060;transport=udp", "sip:4008@127.0.0.1"),
        ("sips:%34008@DEMO.invalid", "sip:4008@demo.invalid"),
        ("sip:4008@demo.invalid", "sip:4008@127.0.0.2:5060"),
        ("sip:127.0.0.1:5060", "sip:4008@127.0.0.1:5060"),
        ("sip:demo.invalid", "sip:demo.invalid"),
        ("tel:+44", "tel:+44"),
    ] {
        assert!(uri_matches(uri, target), "{uri} for {target}");
    }
    for (uri, target) in [
        ("sip:4009@127.0.0.1", "sip:4008@127.0.0.1"),
        ("sip:4008@elsewhere.example", "sip:4008@127.0.0.1"),
        ("sip:elsewhere.example", "sip:demo.invalid"),
        ("sip:1001@demo.invalid", "sip:demo.invalid"),
        ("/", "sip:4008@127.0.0.1"),
        ("", "sip:4008@127.0.0.1"),
        ("tel:+44", "sip:4008@127.0.0.1"),
    ] {
        assert!(!uri_matches(uri, target), "{uri} for {target}");
    }
}
