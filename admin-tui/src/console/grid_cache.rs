//! Grid cache. One frame needs the same grid several times, and building a 500-agent grid is the console's most
//! expensive operation.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::app::Msg;
use super::grid::{Grid, Sort};
use super::keys::{ConsoleKeyAction, find_binding};
use super::view::Pane;

#[derive(Debug, PartialEq, Eq)]
pub struct GridCacheKey {
    pub filter: String,
    pub sort: Option<Sort>,
    /// Server time in seconds, because rows show running durations.
    pub second: Option<i64>,
}

/// The latest grid of each pane.
#[derive(Debug, Default)]
pub struct GridCache(RefCell<BTreeMap<Pane, (GridCacheKey, Arc<Grid>)>>);

impl GridCache {
    /// Returns a pane's grid, rebuilding it if the key has changed.
    pub fn get(&self, pane: Pane, key: GridCacheKey, build: impl FnOnce() -> Grid) -> Arc<Grid> {
        if let Some((_, grid)) = self.0.borrow().get(&pane).filter(|(cached, _)| *cached == key) {
            return Arc::clone(grid);
        }
        let grid = Arc::new(build());
        self.0.borrow_mut().insert(pane, (key, Arc::clone(&grid)));
        grid
    }

    /// Invalidates all grids, for when the data or language may have changed.
    pub fn clear(&mut self) {
        self.0.get_mut().clear();
    }
}

/// Whether the message is a cursor key. These repeat quickly and do not change any row, so they do not clear the cache.
pub fn is_cursor_key(msg: &Msg) -> bool {
    let Msg::Key(key) = msg else { return false };
    find_binding(key.code, None).is_some_and(|binding| matches!(binding.action, ConsoleKeyAction::Navigate(_)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::i18n::Translations;

    fn get(cache: &GridCache, filter: &str, second: i64) -> Arc<Grid> {
        let key = GridCacheKey { filter: filter.to_owned(), sort: None, second: Some(second) };
        let build = || Grid::new(&[], Vec::new(), &Translations::default());
        cache.get(Pane::Agents, key, build)
    }

    #[test]
    fn grid_is_cached_until_key_changes_or_clear() {
        let mut cache = GridCache::default();
        let first = get(&cache, "", 1);
        assert!(Arc::ptr_eq(&first, &get(&cache, "", 1)));
        let later = get(&cache, "", 2);
        assert!(!Arc::ptr_eq(&first, &later));
        let filtered = get(&cache, "amy", 2);
        assert!(!Arc::ptr_eq(&later, &filtered));
        cache.clear();
        assert!(!Arc::ptr_eq(&filtered, &get(&cache, "amy", 2)));
    }
}
