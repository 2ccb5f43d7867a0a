//! Builds trees of nodes out of the parser's events.
//!
//! All events of a document are collected first, because Go's YAML parsers allow an alias before its anchor. The anchored node is then
//! built when the first alias needs it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use granit_parser::{Event, Parser, ScalarStyle, Tag};

use crate::{
    Entry, Fault, Kind, MAX_BYTES, MAX_DEPTH, MAX_NODES, MAX_TEXT, Mark, Node, Size, YamlError,
};

/// The key that merges another map into a map.
const MERGE: &str = "<<";

/// Parses all non-empty documents.
pub fn documents(text: &str) -> Result<Vec<Node>, YamlError> {
    if text.len() > MAX_BYTES {
        return Err(Fault::Bytes(text.len() / 1_000_000).at(Mark::START));
    }
    let mut options = granit_parser::options! {
        emit_unresolved_aliases: true,
        emit_anchor_events: true,
        flow_nesting_limit: MAX_DEPTH,
        block_nesting_limit: MAX_DEPTH,
    };
    options.set_emit_comments(false);
    let mut all = Vec::new();
    let mut document = Steps::default();
    for event in Parser::new_from_str_with_options(text, options) {
        let (event, span) = event.map_err(|error| match YamlError::from(&error) {
            // Find the position of the tab itself, because the parser may report the position of the preceding value.
            YamlError {
                fault: Fault::Tab,
                mark,
            } => Fault::Tab.at(find_tab(text, mark).unwrap_or(mark)),
            other => other,
        })?;
        let mark = Mark::of(&span.start);
        if matches!(event, Event::DocumentEnd { .. }) {
            let node = std::mem::take(&mut document).build()?;
            all.extend(node.filter(|node| !node.is_null()));
        } else {
            document.push(event, mark)?;
        }
    }
    Ok(all)
}

/// Finds the first tab in the indentation of a line. The search starts at the line of the given position (`from`).
fn find_tab(text: &str, from: Mark) -> Option<Mark> {
    let lines = text.lines().enumerate().skip(from.line.saturating_sub(1));
    lines.take(100).find_map(|(index, line)| {
        let begins = line.trim_start_matches([' ', '\t', '-']);
        let begin = line.strip_suffix(begins)?;
        let column = begin.find('\t')?.saturating_add(1);
        let line = index.saturating_add(1);
        (!begins.is_empty()).then_some(Mark { line, column })
    })
}

impl Node {
    fn new(mark: Mark, kind: Kind, tag: Option<Box<str>>) -> Self {
        let mut size = Size {
            nodes: 1,
            ..Size::default()
        };
        match &kind {
            Kind::Scalar { text, .. } => size.text = text.len(),
            Kind::List(items) => items.iter().for_each(|item| size.add(item.size)),
            Kind::Map(entries) => {
                for entry in entries {
                    size.add(entry.value.size);
                    size.text = size.text.saturating_add(entry.key.len());
                }
            }
        }
        Self {
            mark,
            kind,
            tag,
            size,
        }
    }

    /// Creates a node without a source position, for example from JSON.
    pub(crate) fn without_mark(kind: Kind) -> Rc<Self> {
        Rc::new(Self::new(Mark::START, kind, None))
    }
}

impl Size {
    fn add(&mut self, below: Self) {
        self.nodes = self.nodes.saturating_add(below.nodes);
        self.text = self.text.saturating_add(below.text);
        self.depth = self.depth.max(below.depth.saturating_add(1));
    }
}

/// One parser event of a YAML document, such as a scalar or the start of a map.
struct Step<'a> {
    mark: Mark,
    kind: StepKind<'a>,
    /// The ID of the node's anchor, or 0 if it has none.
    anchor: usize,
}

enum StepKind<'a> {
    Scalar {
        text: Cow<'a, str>,
        plain: bool,
        tag: Option<Box<str>>,
    },
    List(Option<Box<str>>),
    Map(Option<Box<str>>),
    End,
    /// The node of this step has already been built.
    Consumed,
    Alias(usize),
    /// An alias that precedes its anchor, with the anchor's name.
    ForwardAlias(Cow<'a, str>),
}

/// All parser events of one YAML document, with an index of its anchors.
#[derive(Default)]
struct Steps<'a> {
    all: Vec<Step<'a>>,
    /// Maps each anchor ID to the index of the parser event at which the anchored node starts.
    anchors: BTreeMap<usize, usize>,
    /// Maps each anchor name to an anchor ID. If several anchors have the same name, the last one wins.
    names: BTreeMap<String, usize>,
}

/// Returns `Some(true)` if the tag lets the scalar's text determine its type, and `Some(false)` if the tag forces a string.
fn is_plain_by_tag(tag: &Tag) -> Option<bool> {
    let name = tag.suffix_in_namespace("tag:yaml.org,2002:");
    match name.as_deref() {
        Some("str" | "timestamp") => Some(false),
        // Some tools write `!!merge <<: *base`.
        Some("int" | "float" | "bool" | "null" | "merge") => Some(true),
        _ if tag.parts() == ("", "!") => Some(false),
        _ => None,
    }
}

/// Returns the original text of a non-standard tag, such as `!include`.
fn custom_tag(tag: Option<Cow<'_, Tag>>) -> Option<Box<str>> {
    let tag = tag.filter(|tag| tag.is_custom() && is_plain_by_tag(tag).is_none())?;
    Some(tag.original().into_boxed_str())
}

impl<'a> Steps<'a> {
    fn push(&mut self, event: Event<'a>, mark: Mark) -> Result<(), YamlError> {
        let (kind, anchor) = match event {
            Event::Scalar {
                value: text,
                style,
                anchor_id: anchor,
                tag,
                ..
            } => {
                let said = tag.as_ref().and_then(|tag| is_plain_by_tag(tag));
                let plain =
                    said.unwrap_or(matches!(style, ScalarStyle::Plain { .. }) && tag.is_none());
                let tag = custom_tag(tag);
                (StepKind::Scalar { text, plain, tag }, anchor)
            }
            Event::SequenceStart { anchor_id, tag, .. } => {
                (StepKind::List(custom_tag(tag)), anchor_id)
            }
            Event::MappingStart { anchor_id, tag, .. } => {
                (StepKind::Map(custom_tag(tag)), anchor_id)
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => (StepKind::End, 0),
            Event::Alias { anchor_id, .. } => (StepKind::Alias(anchor_id), 0),
            Event::UnresolvedAlias { name, .. } => (StepKind::ForwardAlias(name), 0),
            Event::Anchor {
                anchor_id, name, ..
            } => {
                self.names.insert(name.into_owned(), anchor_id);
                return Ok(());
            }
            _ => return Ok(()),
        };
        // Limit the number of parser events to twice the node limit. A list or map has a start and an end event, and each map key has one
        // event.
        if self.all.len() > MAX_NODES.saturating_mul(2) {
            return Err(Fault::Values.at(mark));
        }
        if anchor != 0 {
            self.anchors.insert(anchor, self.all.len());
        }
        self.all.push(Step { mark, kind, anchor });
        Ok(())
    }

    fn build(self) -> Result<Option<Node>, YamlError> {
        if self.all.is_empty() {
            return Ok(None);
        }
        let mut builder = Builder {
            steps: self,
            built: BTreeMap::new(),
            node_count: 0,
        };
        let (root, _) = builder.node(0, 0)?;
        drop(builder);
        Ok(Some(Rc::unwrap_or_clone(root)))
    }
}

struct Builder<'a> {
    steps: Steps<'a>,
    /// The anchored nodes that are already built, by anchor ID. Each value also holds the index of the first parser event after the node.
    /// The value is `None` while the node is being built.
    built: BTreeMap<usize, Option<(Rc<Node>, usize)>>,
    /// The number of nodes and merged map entries that were built so far. An alias does not increase this count, because it reuses an
    /// existing node. However, the reused node is added to the size of the list or map that contains the alias.
    node_count: usize,
}

impl Builder<'_> {
    /// Builds the node that starts at the given step index (`at`). Returns the node, and the index of the step after the node. `depth` is
    /// the node's nesting level.
    fn node(&mut self, at: usize, depth: usize) -> Result<(Rc<Node>, usize), YamlError> {
        let next = at.saturating_add(1);
        let Some(step) = self.steps.all.get_mut(at) else {
            let nothing = Kind::Scalar {
                text: String::new(),
                plain: true,
            };
            return Ok((Node::without_mark(nothing), next));
        };
        let (mark, anchor) = (step.mark, step.anchor);
        if depth > MAX_DEPTH {
            return Err(Fault::Deep.at(mark));
        }
        if anchor != 0 {
            // An earlier alias may already have built this node.
            if let Some(Some(built)) = self.built.get(&anchor) {
                return Ok(built.clone());
            }
            self.built.insert(anchor, None);
        }
        let kind = std::mem::replace(&mut step.kind, StepKind::Consumed);
        let (node, next) = match kind {
            StepKind::Alias(anchor) => {
                return Ok((self.node_at_anchor(anchor, mark, depth)?, next));
            }
            StepKind::ForwardAlias(name) => {
                let anchor = self.steps.names.get(&*name).copied();
                let anchor = anchor.ok_or_else(|| Fault::Anchor(name.into_owned()).at(mark))?;
                return Ok((self.node_at_anchor(anchor, mark, depth)?, next));
            }
            StepKind::Scalar { text, plain, tag } => {
                let text = text.into_owned();
                (Node::new(mark, Kind::Scalar { text, plain }, tag), next)
            }
            StepKind::List(tag) => {
                let (items, next) = self.items(next, depth)?;
                (Node::new(mark, Kind::List(items), tag), next)
            }
            StepKind::Map(tag) => {
                let (entries, next) = self.entries(next, depth)?;
                (Node::new(mark, Kind::Map(entries), tag), next)
            }
            StepKind::End | StepKind::Consumed => return Err(Fault::Loop.at(mark)),
        };
        let node = Rc::new(node);
        self.check_size(&node, mark, depth)?;
        if anchor != 0 {
            self.built.insert(anchor, Some((Rc::clone(&node), next)));
        }
        Ok((node, next))
    }

    /// Returns the node of an anchor, for the alias at `mark`.
    fn node_at_anchor(
        &mut self,
        anchor: usize,
        mark: Mark,
        depth: usize,
    ) -> Result<Rc<Node>, YamlError> {
        let node = match self.built.get(&anchor) {
            Some(Some((node, _))) => Rc::clone(node),
            Some(None) => return Err(Fault::Loop.at(mark)),
            None => {
                let at = self.steps.anchors.get(&anchor).copied();
                self.node(at.unwrap_or(usize::MAX), depth)?.0
            }
        };
        self.check_size(&node, mark, depth)?;
        Ok(node)
    }

    /// Fails if the document exceeds the size limits.
    fn check_size(&mut self, node: &Node, mark: Mark, depth: usize) -> Result<(), YamlError> {
        self.node_count = self.node_count.saturating_add(1);
        let fault = if self.node_count > MAX_NODES || node.size.nodes > MAX_NODES {
            Fault::Values
        } else if node.size.text > MAX_TEXT {
            Fault::Text
        } else if depth.saturating_add(node.size.depth) > MAX_DEPTH {
            Fault::Deep
        } else {
            return Ok(());
        };
        Err(fault.at(mark))
    }

    fn is_end(&self, at: usize) -> bool {
        let step = self.steps.all.get(at);
        step.is_none_or(|step| matches!(step.kind, StepKind::End))
    }

    fn items(&mut self, mut at: usize, depth: usize) -> Result<(Vec<Rc<Node>>, usize), YamlError> {
        let mut items = Vec::new();
        while !self.is_end(at) {
            let (item, next) = self.node(at, depth.saturating_add(1))?;
            items.push(item);
            at = next;
        }
        Ok((items, at.saturating_add(1)))
    }

    fn entries(&mut self, mut at: usize, depth: usize) -> Result<(Vec<Entry>, usize), YamlError> {
        let below = depth.saturating_add(1);
        let mut entries: Vec<Entry> = Vec::new();
        let mut merged = Merged::default();
        while !self.is_end(at) {
            let mark = self.steps.all.get(at).map_or(Mark::START, |step| step.mark);
            let (key, value_at) = self.node(at, below)?;
            let Kind::Scalar { text, plain } = &key.kind else {
                return Err(Fault::Key.at(mark));
            };
            let (value, next) = self.node(value_at, below)?;
            at = next;
            if *plain && text == MERGE {
                merged.add(&value, mark)?;
                self.node_count = self.node_count.saturating_add(value.size.nodes);
                continue;
            }
            entries.push(Entry {
                key: text.clone(),
                mark,
                value,
            });
        }
        let mut own: BTreeMap<&str, usize> = BTreeMap::new();
        for entry in &entries {
            if let Some(first) = own.insert(&entry.key, entry.mark.line) {
                let key = entry.key.clone();
                return Err(Fault::Duplicate { key, first }.at(entry.mark));
            }
        }
        if !merged.entries.is_empty() {
            let more = merged.entries.into_iter();
            let more: Vec<Entry> = more
                .filter(|entry| !own.contains_key(entry.key.as_str()))
                .collect();
            entries.extend(more);
        }
        Ok((entries, at.saturating_add(1)))
    }
}

/// The entries that YAML merge keys (`<<`) add to a map. The map's own entries override merged entries. Among merged entries, the earlier
/// entry wins.
#[derive(Default)]
struct Merged {
    keys: BTreeSet<String>,
    entries: Vec<Entry>,
}

impl Merged {
    /// Adds the entries of a merge key's value, which is a map or a list of maps. The first occurrence of a key wins.
    fn add(&mut self, node: &Node, here: Mark) -> Result<(), YamlError> {
        let maps: Vec<&Node> = match &node.kind {
            Kind::Map(_) => vec![node],
            Kind::List(items) => items.iter().map(AsRef::as_ref).collect(),
            Kind::Scalar { .. } if node.is_null() => Vec::new(),
            Kind::Scalar { .. } => return Err(Fault::Merge.at(here)),
        };
        for map in maps {
            let Kind::Map(entries) = &map.kind else {
                return Err(Fault::Merge.at(here));
            };
            for entry in entries {
                if self.keys.insert(entry.key.clone()) {
                    self.entries.push(entry.clone());
                }
            }
        }
        Ok(())
    }
}
