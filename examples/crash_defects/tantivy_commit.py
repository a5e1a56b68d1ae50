"""tantivy: a power loss can undo a commit that has returned.

The docstring of `IndexWriter.commit` promises that the documents are persisted when it returns,
even if the hardware then fails. tantivy syncs the directory before it renames `meta.json` into
place, but not afterwards. The index stays intact, at the previous commit. On ext4, the window
closes with the next commit of the journal, within about 5 seconds.
"""

import tantivy

from jepsen_lite import crash_test


def setup():
    tantivy.Index(tantivy.SchemaBuilder().add_integer_field("n", stored=True).build(), path=".")


def run():
    writer = tantivy.Index.open(".").writer(num_threads=1)
    writer.add_document(tantivy.Document(n=1))
    writer.commit()
    print("committed")
    writer.wait_merging_threads()


def check(acknowledged):
    searcher = tantivy.Index.open(".").searcher()
    hits = searcher.search(tantivy.Query.all_query()).hits
    found = [searcher.doc(address).get_first("n") for _, address in hits]
    assert found == [1] or (found == [] and not acknowledged), f"found {found}"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup))
