//! Decides which attachments can be shown inline. Only raster images qualify: SVG, HTML and PDF can run scripts.

const RASTER_TYPES: [&str; 6] = ["image/bmp", "image/gif", "image/jpeg", "image/jpg", "image/png", "image/webp"];

/// The media type of a raster image that browsers display, by its signature.
pub fn image_type(bytes: &[u8]) -> Option<&'static str> {
    Some(match bytes {
        [0x89, b'P', b'N', b'G', b'\r', b'\n', 0x1a, b'\n', ..] => "image/png",
        [0xff, 0xd8, 0xff, ..] => "image/jpeg",
        [b'G', b'I', b'F', b'8', b'7' | b'9', b'a', ..] => "image/gif",
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => "image/webp",
        [b'B', b'M', _, _, _, _, 0, 0, 0, 0, ..] => "image/bmp",
        _ => return None,
    })
}

/// The media type to use for a file: the detected type for a raster image, `application/octet-stream` for a file that
/// falsely claims to be one, and otherwise the claimed type.
pub fn sniffed_type<'a>(claimed: &'a str, bytes: &[u8]) -> &'a str {
    match image_type(bytes) {
        Some(actual) => actual,
        None if is_raster(claimed) => "application/octet-stream",
        None => claimed,
    }
}

pub(crate) fn is_raster(media_type: &str) -> bool {
    RASTER_TYPES.iter().any(|known| known.eq_ignore_ascii_case(media_type))
}
