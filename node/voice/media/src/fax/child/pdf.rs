//! Wraps fax pages in a PDF losslessly.

use pdf_writer::{Content, Filter, Name, Pdf, Rect, Ref};

use super::page::Geometry;

const IMAGE: Name<'_> = Name(b"Fax");

/// Writes a PDF from each page's geometry and T.6 data.
pub(super) fn write(pages: &[(Geometry, Vec<u8>)]) -> Vec<u8> {
    let integer = |value: usize| i32::try_from(value).unwrap_or(i32::MAX);
    let mut pdf = Pdf::new();
    let mut next = Ref::new(1);
    let tree = next.bump();
    pdf.catalog(next.bump()).pages(tree);
    let mut kids = Vec::new();
    for (geometry, data) in pages {
        let (page_id, content_id, image_id) = (next.bump(), next.bump(), next.bump());
        let (width, height) = geometry.inches();
        let (width, height) = (width * 72.0, height * 72.0);
        kids.push(page_id);
        pdf.page(page_id)
            .parent(tree)
            .media_box(Rect::new(0.0, 0.0, width, height))
            .contents(content_id)
            .resources()
            .x_objects()
            .pair(IMAGE, image_id);
        let mut content = Content::new();
        content.transform([width, 0.0, 0.0, height, 0.0, 0.0]).x_object(IMAGE);
        pdf.stream(content_id, &content.finish());
        let (columns, rows) = (integer(geometry.width), integer(geometry.height));
        let mut image = pdf.image_xobject(image_id, data);
        image.width(columns).height(rows).bits_per_component(1).color_space().device_gray();
        image.filter(Filter::CcittFaxDecode).decode_parms().k(-1).columns(columns).rows(rows);
    }
    pdf.pages(tree).count(integer(kids.len())).kids(kids);
    pdf.finish()
}
