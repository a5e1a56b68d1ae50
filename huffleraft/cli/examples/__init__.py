"""`huffleraft examples`: list the examples, or copy one."""
