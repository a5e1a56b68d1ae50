"""A toy service, and the tests that run the suite on it as a user would."""
