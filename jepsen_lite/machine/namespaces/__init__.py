"""A network in which each node has its own Linux network namespace and IP address.

One process creates the namespaces and routes every IP packet between them, through a TUN device in
each. It can therefore drop, delay and count the packets of each link without iproute2, a firewall
or netem. It accepts the same commands as the `proxy`.

The nodes' addresses are in 127.37.0.0/16. Outside the namespaces these are loopback addresses, on
which the process relays the nodes' named ports. A client in the harness thus uses the same address
as a peer does, and can follow a redirect from one node to another.

The kernel removes the namespaces when this process and the nodes have exited.
"""
