//! Test vectors and behaviour tests for digest authentication.

use super::*;
use std::time::Duration;

const PHONE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 7));
const OTHER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 8));

/// The verifier's challenge as parsed by a phone at [`PHONE`].
fn challenged(verifier: &Verifier, algorithm: Algorithm, now: SystemTime) -> ClientChallenge {
    let challenge = Challenge { realm: "demo.invalid".to_owned(), algorithms: vec![algorithm] };
    let values = challenge.header_values(verifier, PHONE, now, false);
    ClientChallenge::parse(&values[0]).expect("valid challenge")
}

fn answer_to(seen: &ClientChallenge, password: &str) -> DigestResponse {
    let value = authorize(seen, "1001", password, "REGISTER", "sip:demo.invalid");
    DigestResponse::parse(&value).expect("valid digest response")
}

fn answer(verifier: &Verifier, algorithm: Algorithm, password: &str, now: SystemTime) -> DigestResponse {
    answer_to(&challenged(verifier, algorithm, now), password)
}

fn verdict(verifier: &Verifier, answer: &DigestResponse, now: SystemTime) -> DigestVerdict {
    verdict_from(verifier, answer, PHONE, now)
}

fn verdict_from(verifier: &Verifier, answer: &DigestResponse, source: IpAddr, now: SystemTime) -> DigestVerdict {
    let secret = ha1(answer.algorithm, "1001", "demo.invalid", "secret");
    verifier.verify(answer, source, "REGISTER", &secret, now)
}

#[test]
fn the_example_of_rfc_7616_section_3_9_1() {
    for (algorithm, response) in [
        (Algorithm::Md5, "8ca523f5e9506fed4657c9700eebdbec"),
        (Algorithm::Sha256, "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1"),
    ] {
        let answer = DigestResponse {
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
        assert_eq!(response_hash(&answer, "GET", &secret).as_str(), response);
    }
}

#[test]
fn the_corrected_example_of_rfc_7616_section_3_9_2() {
    // Erratum 4897: the RFC's values were computed with a different truncation of SHA-512.
    let answer = DigestResponse {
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
    let secret = ha1(answer.algorithm, &answer.user, &answer.realm, "Secret, or not?");
    assert_eq!(
        response_hash(&answer, "GET", &secret).as_str(),
        "3798d4131c277846293534c3edc11bd8a5e4cdcbff78b05db9d95eeb1cec68a5"
    );
}

#[test]
fn the_example_of_rfc_2617_section_3_5() {
    let answer = DigestResponse {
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
    let secret = ha1(answer.algorithm, "Mufasa", &answer.realm, "Circle Of Life");
    let response = response_hash(&answer, "GET", &secret);
    assert_eq!(response.as_str(), "6629fae49393a05397450978507c4ef1");
}

#[test]
fn good_and_bad_passwords_with_both_algorithms() {
    let now = SystemTime::now();
    for algorithm in [Algorithm::Md5, Algorithm::Sha256] {
        let verifier = Verifier::new();
        let good = answer(&verifier, algorithm, "secret", now);
        assert_eq!(verdict(&verifier, &good, now), DigestVerdict::Good);
        let bad = answer(&verifier, algorithm, "guess", now);
        assert_eq!(verdict(&verifier, &bad, now), DigestVerdict::Bad);
    }
}

#[test]
fn an_answer_sent_twice_or_late_or_for_a_foreign_nonce_is_stale() {
    let now = SystemTime::now();
    let verifier = Verifier::new();
    let first = answer(&verifier, Algorithm::Md5, "secret", now);
    assert_eq!(verdict(&verifier, &first, now), DigestVerdict::Good);
    assert_eq!(verdict(&verifier, &first, now), DigestVerdict::Stale);
    let old = answer(&verifier, Algorithm::Md5, "secret", now);
    let late = now + limits::NONCE_AGE_MAX + Duration::from_secs(1);
    assert_eq!(verdict(&verifier, &old, late), DigestVerdict::Stale);
}

#[test]
fn answer_is_valid_only_for_its_verifier_and_source() {
    let now = SystemTime::now();
    let (here, elsewhere) = (Verifier::new(), Verifier::new());
    let one = answer(&here, Algorithm::Md5, "secret", now);
    assert_eq!(verdict(&elsewhere, &one, now), DigestVerdict::Stale);
    assert_eq!(verdict_from(&here, &one, OTHER, now), DigestVerdict::Stale);
    let mapped = "::ffff:192.0.2.7".parse().expect("valid address");
    assert_eq!(verdict_from(&here, &one, mapped, now), DigestVerdict::Good);
    // Another node does not check the password at all, so it cannot be used as an oracle.
    let guess = answer(&here, Algorithm::Md5, "guess", now);
    assert_eq!(verdict(&elsewhere, &guess, now), DigestVerdict::Stale);
}

#[test]
fn an_answer_without_qop_counts_once_and_uses_its_nonce_up() {
    let now = SystemTime::now();
    let verifier = Verifier::new();
    let seen = challenged(&verifier, Algorithm::Md5, now);
    let old_phone = ClientChallenge { qop: false, ..seen.clone() };
    let answer = answer_to(&old_phone, "secret");
    assert_eq!(answer.qop, None);
    assert_eq!(verdict(&verifier, &answer, now), DigestVerdict::Good);
    assert_eq!(verdict(&verifier, &answer, now), DigestVerdict::Stale);
    let counted = answer_to(&seen, "secret");
    assert_eq!(verdict(&verifier, &counted, now), DigestVerdict::Stale);
}

#[test]
fn a_phone_goes_on_with_its_nonce_and_rising_counts() {
    let now = SystemTime::now();
    let verifier = Verifier::new();
    let mut answer = answer(&verifier, Algorithm::Md5, "secret", now);
    let secret = ha1(Algorithm::Md5, "1001", "demo.invalid", "secret");
    for count in 1..=20 {
        answer.nc = format!("{count:08x}");
        answer.response = response_hash(&answer, "REGISTER", &secret).as_str().to_owned();
        assert_eq!(verdict(&verifier, &answer, now), DigestVerdict::Good, "{count}");
        assert_eq!(verdict(&verifier, &answer, now), DigestVerdict::Stale, "{count}");
    }
}

const NONCE: Stamp = Stamp { made_s: 0, chance: 0 };

#[test]
fn counts_may_come_out_of_order_but_not_twice() {
    let mut used = Used::default();
    for (nc, fresh) in [
        (Count::Of(1), true),
        (Count::Of(3), true),
        (Count::Of(2), true),
        (Count::Of(2), false),
        (Count::Of(256), true),
        (Count::Of(3), false),
        (Count::Only, false),
    ] {
        assert_eq!(used.take(NONCE, nc, 0), fresh, "{nc:?}");
    }
}

#[test]
fn forgotten_nonces_are_refused() {
    let mut used = Used::default();
    let all = limits::NONCES_MAX as u64 + 10;
    let nonce = |n: u64| Stamp { made_s: n / 1_000, chance: n as u32 };
    for n in 0..all {
        assert!(used.take(nonce(n), Count::Of(1), all / 1_000), "{n}");
    }
    assert_eq!(used.counts.len(), limits::NONCES_MAX);
    assert_eq!(used.order.len(), limits::NONCES_MAX);
    for n in 0..all {
        assert!(!used.take(nonce(n), Count::Of(1), all / 1_000), "{n} again");
    }
}

#[test]
fn a_nonce_is_forgotten_once_it_is_too_old_to_be_taken() {
    let mut used = Used::default();
    let age = limits::NONCE_AGE_MAX.as_secs();
    for made_s in 0..10 * age {
        assert!(used.take(Stamp { made_s, chance: 0 }, Count::Of(1), made_s));
        assert!(used.order.len() as u64 <= age + 1, "at {made_s} s");
        assert_eq!(used.counts.len(), used.order.len());
    }
    let oldest = Stamp { made_s: 9 * age, chance: 0 };
    assert!(!used.take(oldest, Count::Of(1), 10 * age - 1), "an unexpired nonce must still be tracked");
}

#[test]
fn other_schemes_and_broken_values_are_not_answers() {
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
fn the_uri_of_an_answer_names_what_the_request_names() {
    let ours = |host: &str| matches!(host, "demo.invalid" | "127.0.0.1" | "127.0.0.2");
    let named = |uri: &str, target: &str| {
        let value = format!("Digest username=\"a\", realm=\"r\", nonce=\"n\", uri=\"{uri}\", response=\"x\"");
        let target = Uri::parse(target).expect("valid URI");
        DigestResponse::parse(&value).expect("valid digest response").matches_uri(&target, ours)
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
        assert!(named(uri, target), "{uri} for {target}");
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
        assert!(!named(uri, target), "{uri} for {target}");
    }
}
