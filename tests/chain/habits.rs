//! Commands and flags that kubectl users expect.
