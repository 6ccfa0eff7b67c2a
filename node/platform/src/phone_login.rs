//! The names by which phones log in that set themselves up.

use strowger_core::ids::Mac;

/// The name by which a phone logs in.
pub fn login(phone: Mac) -> String {
    format!("{LOGIN}{phone}")
}

/// The phone that logs in by this name.
pub fn phone_of(login: &str) -> Option<Mac> {
    let phone = login.strip_prefix(LOGIN)?.parse().ok()?;
    (self::login(phone) == login).then_some(phone)
}

/// The beginning of such a name.
const LOGIN: &str = "phone-";

#[cfg(test)]
mod tests {
    use super::*;

    const PHONE: Mac = Mac([0x00, 0x15, 0x65, 0, 0, 1]);

    #[test]
    fn a_login_names_its_phone() {
        assert_eq!(login(PHONE), "phone-001565000001");
        assert_eq!(phone_of("phone-001565000001"), Some(PHONE));
        for other in [
            "1001",
            "phone-",
            "phone-00:15:65:00:00:01",
            "phone-001565ABCDEF",
        ] {
            assert_eq!(phone_of(other), None, "{other}");
        }
    }
}
