//! A YAML value together with its location.

use plugin_yaml::{Kind, Mark, Node};

/// Identifies a value by its file, its position, and whether it is a list item.
pub type Id = (usize, Mark, bool);

/// A value in one of the input files, with its location.
#[derive(Debug, Clone)]
pub struct Place<'a> {
    /// The YAML value.
    pub node: &'a Node,
    /// The index of the file.
    pub file: usize,
    /// The position of the value's key, or of the value itself if it is a list item. A value from an alias or a merge key has the
    /// position of its definition, so all of its uses share one position.
    pub mark: Mark,
    /// Whether the value is a list item. A mapping in a list has the same position as its first key, and this field tells the two apart.
    item: bool,
    /// The JSON pointer to where the value is used.
    pub pointer: String,
}

impl<'a> Place<'a> {
    /// Returns the top-level value of a file.
    pub fn root(file: usize, node: &'a Node) -> Self {
        Self {
            node,
            file,
            mark: node.mark,
            item: true,
            pointer: String::new(),
        }
    }

    /// Returns the value of a key, unless it is null. Like Fabric's tools, ignores the case of the key and unwraps a list that contains
    /// a single mapping.
    pub fn get(&self, key: &str) -> Option<Self> {
        self.entries()
            .into_iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(key))
            .map(|(_, place)| place.only().unwrap_or(place))
            .filter(|place| !place.node.is_null())
    }

    /// Returns the only item of a list, if that item is a mapping.
    fn only(&self) -> Option<Self> {
        let [only] = self.node.items() else {
            return None;
        };
        let is_map = matches!(only.kind, Kind::Map(_));
        is_map.then(|| self.items()).and_then(|mut all| all.pop())
    }

    /// Returns the keys and values of a mapping.
    pub fn entries(&self) -> Vec<(&'a str, Self)> {
        let entries = self.node.entries().iter();
        entries
            .map(|entry| {
                let part = plugin_yaml::json_pointer::escape(&entry.key);
                let place = Self {
                    node: &entry.value,
                    file: self.file,
                    mark: entry.mark,
                    item: false,
                    pointer: format!("{}/{part}", self.pointer),
                };
                (entry.key.as_str(), place)
            })
            .collect()
    }

    /// Returns the items of a list.
    pub fn items(&self) -> Vec<Self> {
        let items = self.node.items().iter().enumerate();
        items
            .map(|(index, item)| Self {
                node: item,
                file: self.file,
                mark: item.mark,
                item: true,
                pointer: format!("{}/{index}", self.pointer),
            })
            .collect()
    }

    /// Returns an ID that is the same for all uses of this value.
    pub fn id(&self) -> Id {
        (self.file, self.mark, self.item)
    }
}
