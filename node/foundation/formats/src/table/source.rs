//! The bytes of a table, and its rows before any interpretation. Both can be read repeatedly.

use std::fs::File;
use std::io::{self, BufReader, Cursor, Read, Seek};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use encoding_rs::Encoding;

use crate::table::delimited::Delimited;
use crate::table::encoding::Lines;
use crate::table::{Error, Row, limits};

#[derive(Clone, Debug)]
pub enum Source {
    /// A regular file. It is held open, so that every pass reads the same file even if the path is replaced.
    File(Arc<File>),
    Bytes(Arc<[u8]>),
}

/// A reader with an independent position.
pub trait Input: Read + Seek {}

impl<T: Read + Seek> Input for T {}

impl Source {
    /// Opens a file, or reads a pipe to its end.
    ///
    /// # Errors
    /// It cannot be read, or the pipe exceeds [`limits::MEMORY_BYTES`].
    pub fn open(path: &Path) -> Result<Self, Error> {
        let file = File::open(path)?;
        if file.metadata()?.is_file() {
            return Ok(Self::File(Arc::new(file)));
        }
        let mut bytes = Vec::new();
        if file.take(limits::MEMORY_BYTES as u64).read_to_end(&mut bytes)? == limits::MEMORY_BYTES {
            return Err(limits::too_large());
        }
        Ok(Self::Bytes(bytes.into()))
    }

    /// Reads from the start.
    pub fn reader(&self) -> BufReader<Box<dyn Input>> {
        let input: Box<dyn Input> = match self {
            Self::File(file) => Box::new(FileCursor(Arc::clone(file), 0)),
            Self::Bytes(bytes) => Box::new(Cursor::new(Arc::clone(bytes))),
        };
        BufReader::with_capacity(1 << 16, input)
    }
}

impl From<&[u8]> for Source {
    fn from(bytes: &[u8]) -> Self {
        Self::Bytes(bytes.into())
    }
}

struct FileCursor(Arc<File>, u64);

impl Read for FileCursor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read_at(buffer, self.1)?;
        self.1 += count as u64;
        Ok(count)
    }
}

impl Seek for FileCursor {
    fn seek(&mut self, to: io::SeekFrom) -> io::Result<u64> {
        let position = match to {
            io::SeekFrom::Start(position) => Some(position),
            io::SeekFrom::Current(offset) => self.1.checked_add_signed(offset),
            io::SeekFrom::End(offset) => self.0.metadata()?.len().checked_add_signed(offset),
        };
        self.1 = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.1)
    }
}

/// A prefix that marks a numeric workbook cell, whose decimal mark is always a point. XML cannot contain this
/// character, so it never occurs in cell text.
pub(crate) const NUMERIC: char = '\u{1}';

/// Rows in memory, each as one string with NUL between the cells.
#[derive(Debug, Default)]
pub(crate) struct PackedRows(Vec<(u64, Box<str>)>);

impl PackedRows {
    /// Adds a row, and deducts its size from `budget`.
    pub fn push(&mut self, line: u64, cells: &[String], budget: &mut usize) -> Result<(), Error> {
        let cells: Vec<String> = cells.iter().map(|cell| cell.trim().replace('\0', "")).collect();
        let text = cells.join("\0");
        if text.len() > limits::ROW_BYTES {
            return Err(limits::row_too_long().at(line));
        }
        let size = text.len() + size_of::<(u64, Box<str>)>();
        *budget = budget.checked_sub(size).ok_or_else(limits::too_large)?;
        self.0.push((line, text.into()));
        Ok(())
    }
}

/// One sheet.
#[derive(Debug)]
pub(crate) enum Grid {
    Text { source: Source, encoding: &'static Encoding, separator: char },
    Packed(PackedRows),
}

impl Grid {
    /// The rows that are not empty.
    pub fn rows(&self) -> impl Iterator<Item = Result<Row, Error>> {
        self.rows_with(|_| false)
    }

    /// Like [`Self::rows`], but leaves formula guards in verbatim columns.
    pub fn rows_with(&self, is_verbatim: impl Fn(usize) -> bool) -> impl Iterator<Item = Result<Row, Error>> {
        let rows: Box<dyn Iterator<Item = Result<Row, Error>>> = match self {
            Self::Text { source, encoding, separator } => {
                Box::new(Delimited::new(Lines::new(source, encoding), *separator))
            }
            Self::Packed(rows) => Box::new(rows.0.iter().map(|(line, text)| {
                Ok(Row { line: *line, cells: text.split('\0').map(str::to_owned).collect(), ..Row::default() })
            })),
        };
        let rows = rows.map(move |row| -> Result<Row, Error> {
            let mut row = row?;
            for (index, text) in row.cells.iter_mut().enumerate() {
                let bare = crate::table::cell::unguard(text);
                if bare.len() < text.len() && !is_verbatim(index) {
                    *text = bare.to_owned();
                }
            }
            Ok(row)
        });
        rows.filter(|row| !row.as_ref().is_ok_and(|row| row.non_empty_cells().next().is_none()))
    }

    pub fn separator(&self) -> Option<char> {
        match self {
            Self::Text { separator, .. } => Some(*separator),
            Self::Packed(_) => None,
        }
    }
}
