"""The only words that a label may take from a message.

Nothing shows whether a word on the wire is a command or a password. A label therefore uses a word
only if it is in a command's position and in this list. Other commands differ by size and order.
"""

from __future__ import annotations

import re
from typing import Final

_GENERAL: Final = """
    abort aborted accept accepted account accounts ack acquire add alive allocate api append apply
    assign backup balance balances batch beat begin broadcast bump cache call cancel cas check claim
    close cluster commit committed compare complete confirm consume copy count counter create credit
    debit decide decision decrement del delete deliver deposit dequeue done drain dump elect
    election enqueue entries entry event events execute expire extend fail fetch fill finish
    finished flush forward get gossip grant hb head health heartbeat id ids inc increment insert
    install internal invalidate item items job jobs join keepalive key keys kv leader learn lease
    leave list load lock locks log lookup maintenance members merge message messages metrics move
    msg nack next notify offset options order orders outcome patch peer pending ping poll pong pop
    post pre prepare prepared probing produce promise promote propose pub publish pull push put
    query queue raft range read ready receive record recover refresh register reject release remove
    renew repl replica replicate reply req request requeue reserve resolve resp response result
    results retry revoke rollback rpc save scan send session set snapshot start state status store
    stream sub submit subscribe swap sync take task tasks touch transaction transfer tx txn unlock
    update upsert v1 v2 v3 value vote wait watch withdraw work write
"""
_REDIS: Final = """
    blmove blmpop blpop brpop brpoplpush bzpopmax bzpopmin decr decrby discard eval evalsha exec
    exists fcall getdel getset hdel hexists hget hgetall hincrby hlen hmget hmset hset hsetnx incr
    incrby info lindex llen lmove lpop lpush lrange lrem ltrim mget mset multi persist pexpire
    pmessage psetex pttl replconf role rpop rpoplpush rpush sadd scard script sentinel setex setnx
    sismember smembers smessage smove spop srem ttl unlink unwatch waitaof xack xadd xautoclaim
    xclaim xdel xpending xrange xread xreadgroup zadd zcard zincrby zpopmin zrange zrangebyscore
    zrem zremrangebyscore zrevrangebyscore zscore
"""
_SQL: Final = "alter deallocate declare do drop end listen savepoint select show truncate with"

WORDS: Final = frozenset(f"{_GENERAL} {_REDIS} {_SQL}".split())

_NAME_LENGTH_MAX: Final = 64
_PARTS_MAX: Final = 3

_BOUNDARY: Final = re.compile(r"[_.-]|(?<=[a-z])(?=[A-Z])")


def known(name: str | bytes) -> str | None:
    """Return *name* in upper case if it consists of up to three `WORDS`, or else None."""
    start = name[:_NAME_LENGTH_MAX]
    text = start if isinstance(start, str) else start.decode("latin-1")
    parts = [part.lower() for part in _BOUNDARY.split(text)]
    return "_".join(parts).upper() if len(parts) <= _PARTS_MAX and WORDS.issuperset(parts) else None
