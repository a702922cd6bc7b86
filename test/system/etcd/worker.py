"""Holds a key under a lease with python-etcd3, and prints a line for each renewal. Exits if it loses the key.

    worker.py PASSWORD CA_FILE ENDPOINT...
"""
import itertools
import sys
import time

import etcd3
import grpc

password, ca_file, *endpoints = sys.argv[1:]
lease = None
for endpoint in itertools.cycle(endpoints):
    try:
        client = etcd3.client(*endpoint.split(':'), ca_cert=ca_file, cert_cert='plain.crt', cert_key='plain.key',
                              user='worker', password=password, timeout=3)
        if lease is None:
            granted = client.lease(20).id
            client.put('/workers/a', 'up', lease=granted)
            lease = granted
        while next(client.refresh_lease(lease)).TTL > 0 and client.get('/workers/a')[0] == b'up':
            print('renewed', flush=True)
            time.sleep(1)
        sys.exit('the lease or its key has ended')
    except (etcd3.exceptions.Etcd3Exception, grpc.RpcError) as error:
        print(endpoint, repr(error), file=sys.stderr)
        time.sleep(0.2)
