"""Serves etcd 3.4's JSON API, so that existing etcd clients work. See `docs/store/etcd-api.md`."""
