//! National numbering plans: calling codes, prefixes and local number lengths.
//!
//! The table is used to parse site files and to format dialled numbers for carriers. The state machine's `apply` never
//! reads it, so replicas stay consistent even if their binaries have different versions of the table.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Country {
    /// The ISO 3166-1 alpha-2 code.
    pub iso_code: &'static str,
    /// The country calling code, such as `49`.
    pub code: &'static str,
    /// The IANA time zone of the capital.
    pub zone: &'static str,
    /// The national trunk prefix, dialled before an area code; empty if there is none.
    pub trunk: &'static str,
    /// The international call prefix, dialled before a calling code.
    pub international_prefix: &'static str,
    /// The length of numbers dialled without a prefix.
    pub local_length: LocalNumberLength,
    /// Prefixes of service numbers, which are as long as local numbers but have no area code.
    pub services: &'static [&'static str],
}

/// The length of numbers dialled without a prefix. Shorter ones are service numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LocalNumberLength {
    /// Subscriber numbers, dialled without the area code.
    Local {
        /// The minimum common length.
        min: usize,
        /// The maximum length.
        max: usize,
    },
    /// National numbers: the country has no area codes, or they are always dialled.
    National {
        /// The minimum common length.
        min: usize,
        /// The maximum length of a number that may start with the digits of the calling code. A longer one includes the
        /// calling code.
        max: usize,
    },
}

const fn local(min: usize, max: usize) -> LocalNumberLength {
    LocalNumberLength::Local { min, max }
}

const fn national(min: usize, max: usize) -> LocalNumberLength {
    LocalNumberLength::National { min, max }
}

macro_rules! countries {
    ($($iso_code:literal $code:literal $zone:literal $trunk:literal $international:literal
        $local_length:ident($($digits:literal),*) [$($service:literal),*];)*) => {
        /// Sorted by ISO code. Of two countries that share a calling code, the larger comes last.
        const COUNTRIES: &[Country] = &[$(Country {
            iso_code: $iso_code,
            code: $code,
            zone: $zone,
            trunk: $trunk,
            international_prefix: $international,
            local_length: $local_length($($digits),*),
            services: &[$($service),*],
        },)*];
    };
}

countries! {
    "AE" "971" "Asia/Dubai" "0" "00" local(7, 7) ["800"];
    "AR" "54" "America/Argentina/Buenos_Aires" "0" "00" local(6, 8) [];
    "AT" "43" "Europe/Vienna" "0" "00" local(4, 8) ["11"];
    "AU" "61" "Australia/Sydney" "0" "0011" local(8, 8) [];
    "BE" "32" "Europe/Brussels" "0" "00" local(6, 7) ["11"];
    "BG" "359" "Europe/Sofia" "0" "00" local(5, 7) ["11"];
    "BR" "55" "America/Sao_Paulo" "0" "00" local(8, 9) [];
    "CA" "1" "America/Toronto" "1" "011" local(7, 7) [];
    "CH" "41" "Europe/Zurich" "0" "00" national(7, 9) [];
    "CL" "56" "America/Santiago" "" "00" national(7, 9) [];
    "CN" "86" "Asia/Shanghai" "0" "00" local(7, 8) ["95", "96"];
    "CO" "57" "America/Bogota" "" "00" national(7, 10) [];
    "CY" "357" "Asia/Nicosia" "" "00" national(7, 8) [];
    "CZ" "420" "Europe/Prague" "" "00" national(7, 9) [];
    "DE" "49" "Europe/Berlin" "0" "00" local(4, 8) ["11"];
    "DK" "45" "Europe/Copenhagen" "" "00" national(7, 8) [];
    "EE" "372" "Europe/Tallinn" "" "00" national(7, 8) [];
    "EG" "20" "Africa/Cairo" "0" "00" local(7, 8) [];
    "ES" "34" "Europe/Madrid" "" "00" national(7, 9) [];
    "FI" "358" "Europe/Helsinki" "0" "00" local(5, 8) ["11"];
    "FR" "33" "Europe/Paris" "0" "00" national(7, 9) [];
    "GB" "44" "Europe/London" "0" "00" local(5, 8) ["11"];
    "GR" "30" "Europe/Athens" "" "00" national(7, 10) [];
    "HK" "852" "Asia/Hong_Kong" "" "001" national(7, 8) [];
    "HR" "385" "Europe/Zagreb" "0" "00" local(6, 7) ["11"];
    "HU" "36" "Europe/Budapest" "06" "00" local(6, 7) ["11"];
    "ID" "62" "Asia/Jakarta" "0" "001" local(6, 8) ["14", "15"];
    "IE" "353" "Europe/Dublin" "0" "00" local(5, 7) ["11"];
    "IL" "972" "Asia/Jerusalem" "0" "00" local(7, 7) [];
    "IN" "91" "Asia/Kolkata" "0" "00" local(6, 8) ["15"];
    "IR" "98" "Asia/Tehran" "0" "00" local(8, 8) [];
    "IS" "354" "Atlantic/Reykjavik" "" "00" national(7, 9) [];
    "IT" "39" "Europe/Rome" "" "00" national(7, 10) [];
    "JP" "81" "Asia/Tokyo" "0" "010" local(5, 8) [];
    "KR" "82" "Asia/Seoul" "0" "001" local(7, 8) ["15", "16", "18"];
    "KZ" "7" "Asia/Almaty" "8" "810" local(5, 7) [];
    "LI" "423" "Europe/Vaduz" "" "00" national(7, 9) [];
    "LK" "94" "Asia/Colombo" "0" "00" local(7, 7) [];
    "LT" "370" "Europe/Vilnius" "0" "00" national(7, 8) [];
    "LU" "352" "Europe/Luxembourg" "" "00" national(5, 8) ["11", "12"];
    "LV" "371" "Europe/Riga" "" "00" national(7, 8) [];
    "MO" "853" "Asia/Macau" "" "00" national(7, 8) [];
    "MT" "356" "Europe/Malta" "" "00" national(7, 8) [];
    "MX" "52" "America/Mexico_City" "" "00" national(7, 10) [];
    "MY" "60" "Asia/Kuala_Lumpur" "0" "00" local(6, 8) [];
    "NL" "31" "Europe/Amsterdam" "0" "00" local(6, 7) ["11", "14"];
    "NO" "47" "Europe/Oslo" "" "00" national(7, 8) [];
    "NZ" "64" "Pacific/Auckland" "0" "00" local(7, 7) [];
    "PE" "51" "America/Lima" "0" "00" local(6, 7) [];
    "PH" "63" "Asia/Manila" "0" "00" local(7, 8) [];
    "PK" "92" "Asia/Karachi" "0" "00" local(6, 8) [];
    "PL" "48" "Europe/Warsaw" "" "00" national(7, 9) [];
    "PT" "351" "Europe/Lisbon" "" "00" national(7, 9) [];
    "RO" "40" "Europe/Bucharest" "0" "00" national(7, 9) [];
    "RS" "381" "Europe/Belgrade" "0" "00" local(5, 7) ["11"];
    "RU" "7" "Europe/Moscow" "8" "810" local(5, 7) [];
    "SA" "966" "Asia/Riyadh" "0" "00" local(7, 7) [];
    "SE" "46" "Europe/Stockholm" "0" "00" local(5, 8) ["11"];
    "SG" "65" "Asia/Singapore" "" "000" national(7, 8) [];
    "SI" "386" "Europe/Ljubljana" "0" "00" local(7, 7) [];
    "SK" "421" "Europe/Bratislava" "0" "00" local(7, 8) [];
    "TH" "66" "Asia/Bangkok" "0" "001" national(7, 9) [];
    "TR" "90" "Europe/Istanbul" "0" "00" local(7, 7) ["444"];
    "TW" "886" "Asia/Taipei" "0" "002" local(6, 8) [];
    "UA" "380" "Europe/Kyiv" "0" "00" local(5, 7) [];
    "US" "1" "America/New_York" "1" "011" local(7, 7) [];
    "VN" "84" "Asia/Ho_Chi_Minh" "0" "00" local(7, 8) ["18", "19"];
    "ZA" "27" "Africa/Johannesburg" "0" "00" national(7, 9) [];
}

/// Finds a country by ISO code or calling code: `DE`, `49`, `+49` or `0049`.
pub fn lookup(text: &str) -> Option<&'static Country> {
    let name = text.trim().to_ascii_uppercase();
    // "UK" is common, but the ISO code is "GB".
    let name = if name == "UK" { "GB" } else { name.as_str() };
    let code = name.strip_prefix('+').unwrap_or(name);
    let code = code.strip_prefix("00").unwrap_or(code);
    let mut countries = COUNTRIES.iter().rev();
    countries.find(|country| country.iso_code == name || country.code == code)
}

pub fn by_code(code: &str) -> Option<&'static Country> {
    COUNTRIES.iter().rev().find(|country| country.code == code)
}

/// All countries, sorted by ISO code.
pub fn all() -> impl Iterator<Item = &'static Country> {
    COUNTRIES.iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_accepts_iso_and_calling_codes() {
        for (text, iso_code) in [
            ("DE", "DE"),
            ("de ", "DE"),
            ("49", "DE"),
            ("+49", "DE"),
            ("0049", "DE"),
            ("UK", "GB"),
            ("1", "US"),
            ("7", "RU"),
        ] {
            assert_eq!(lookup(text).map(|country| country.iso_code), Some(iso_code), "{text}");
        }
        for text in ["", "049", "Germany", "999"] {
            assert_eq!(lookup(text), None, "{text}");
        }
        assert_eq!(by_code("86").map(|country| country.iso_code), Some("CN"));
        assert_eq!(by_code("DE"), None);
    }

    #[test]
    fn table_is_sorted_unique_and_well_formed() {
        assert!(COUNTRIES.is_sorted_by(|country, next| country.iso_code < next.iso_code));
        let is_numeric = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        for country in all() {
            let prefixes = [country.code, country.trunk, country.international_prefix];
            let mut prefixes = prefixes.iter().chain(country.services);
            assert!(prefixes.all(|text| is_numeric(text)), "{country:?}");
            let (LocalNumberLength::Local { min, max } | LocalNumberLength::National { min, max }) =
                country.local_length;
            assert!(min <= max, "{country:?}");
        }
    }
}
