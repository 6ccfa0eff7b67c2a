//! Page geometry, and scaling of other images to a fax page.

/// Pixels across an A4 or Letter fax page (ITU-T T.4).
const WIDTH: usize = 1_728;
const X_DPI: f32 = 204.0;
const STANDARD_DPI: f32 = 98.0;
const FINE_DPI: f32 = 196.0;
/// One metre at fine resolution. Longer images are scaled down.
const HEIGHT_MAX: f32 = 7_716.0;
/// Thresholds for ordered dithering. Only mid-tones are dithered, so that paper stays white and text black.
const THRESHOLDS: [[usize; 2]; 2] = [[80, 152], [188, 116]];

#[derive(Clone, Copy)]
pub(super) struct Geometry {
    pub width: usize,
    pub height: usize,
    pub x_dpi: f32,
    pub y_dpi: f32,
}

/// A bilevel page: rows padded to bytes, most significant bit first, 1 = black.
pub(super) struct Page {
    pub geometry: Geometry,
    pub bits: Vec<u8>,
}

impl Geometry {
    /// Width and height.
    pub(super) fn inches(self) -> (f32, f32) {
        (self.width as f32 / self.x_dpi, self.height as f32 / self.y_dpi)
    }

    /// The nominal geometry, if the image can be faxed without scaling.
    pub(super) fn native(self) -> Option<Self> {
        let is_near = |actual: f32, nominal: f32| (actual / nominal - 1.0).abs() < 0.03;
        let y_dpi = [STANDARD_DPI, FINE_DPI].into_iter().find(|nominal| is_near(self.y_dpi, *nominal))?;
        (self.width == WIDTH && is_near(self.x_dpi, X_DPI)).then_some(Self { x_dpi: X_DPI, y_dpi, ..self })
    }
}

impl Page {
    /// Fits a greyscale image to the page at fine resolution. A landscape image that is too wide is rotated.
    pub(super) fn scaled(source: Geometry, grey: &[u8]) -> Self {
        let (width_inches, height_inches) = source.inches();
        let rotates = width_inches > height_inches && width_inches > 9.0;
        let ((width_inches, height_inches), (columns, rows)) = if rotates {
            ((height_inches, width_inches), (source.height, source.width))
        } else {
            ((width_inches, height_inches), (source.width, source.height))
        };
        let pixel = |x: usize, y: usize| {
            let (x, y) = if rotates { (y, columns - 1 - x) } else { (x, y) };
            usize::from(grey[y * source.width + x])
        };
        let scale = (WIDTH as f32 / (width_inches * X_DPI)).min(HEIGHT_MAX / (height_inches * FINE_DPI)).min(1.0);
        let width = ((width_inches * X_DPI * scale).round() as usize).clamp(1, WIDTH);
        let height = ((height_inches * FINE_DPI * scale).round() as usize).max(1);
        let span = |at: usize, from: usize, to: usize| at * from / to..((at + 1) * from / to).max(at * from / to + 1);
        let spans: Vec<_> = (0..width).map(|x| span(x, columns, width)).collect();
        let mut bits = vec![0; WIDTH / 8 * height];
        for (y, row) in bits.chunks_mut(WIDTH / 8).enumerate() {
            let ys = span(y, rows, height);
            for (x, xs) in spans.iter().enumerate() {
                let sum: usize = ys.clone().map(|y| xs.clone().map(|x| pixel(x, y)).sum::<usize>()).sum();
                if sum < THRESHOLDS[y % 2][x % 2] * xs.len() * ys.len() {
                    row[x / 8] |= 0x80 >> (x % 8);
                }
            }
        }
        Self { geometry: Geometry { width: WIDTH, height, x_dpi: X_DPI, y_dpi: FINE_DPI }, bits }
    }
}
