"""The OpenAPI document, which is generated from the route table, and its HTML rendering."""
