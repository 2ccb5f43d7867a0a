//! Proxies, and API servers that fail or do not answer.
