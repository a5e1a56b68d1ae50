"""Run the core and the driver on other Python interpreters.

`__main__` runs the program `checks` on each interpreter, and compares the results.
"""
