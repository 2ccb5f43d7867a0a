/// Descriptor, digest and precompiled code of each plugin that this crate embeds.
pub static BUILT_IN: &[(&str, &str, Code)] = &[];

/// The component and the precompiled code of the template engine, if this crate embeds it.
pub static TEMPLATE_ENGINE: Option<(&[u8], Code)> = None;
