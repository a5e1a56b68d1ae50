"""Builds the site: the book, the playground, the guides and the API reference (`make site`).

The pages are ordinary Markdown, so they can be read in the repository. The build copies them,
replaces the links that stand for code and figures, has Zensical render the copies, and then checks
every link in the result. `book` generates what the book needs where there is no site.
"""
