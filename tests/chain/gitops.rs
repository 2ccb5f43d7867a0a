//! Chains that Argo CD or Flux applies.
