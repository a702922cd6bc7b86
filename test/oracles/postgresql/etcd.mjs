#!/usr/bin/env node
// Replaces `etcd` for a test suite that starts a program of that name. It runs a cluster with one replica at
// 127.0.0.1:2379, entirely in this process, which the suite may pause and resume.
//
//   etcd --data-dir DIR        other options are ignored
import { join } from 'node:path'
import { withEtcdApi } from '@coppice/etcd-api'
import { createLogger, onShutdownSignals } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { startReplica } from '@coppice/server/replica'
import { vkvParts } from '@coppice/vkv/server'

const dir = process.argv[process.argv.indexOf('--data-dir') + 1]
const configServers = [{ id: 'c1', address: '127.0.0.1:2380' }]
const common = (role, id) => ({ id, dataDir: join(dir, id), logger: createLogger({ id, role, level: 'warn' }) })
const config = await startConfigServer({
  ...common('config', 'c1'),
  listen: configServers[0].address,
  peers: configServers,
  wanted: 1,
})
const replica = await startReplica({
  ...common('replica', 'r1'),
  ...withEtcdApi(vkvParts({})),
  listen: '127.0.0.1:2379',
  group: 'main',
  configServers,
})
onShutdownSignals(async () => {
  await replica.stop()
  await config.stop()
})
