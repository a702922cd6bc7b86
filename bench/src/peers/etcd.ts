// etcd as one side of a comparison: three members, each with its log on disk.
import { mkdirSync } from 'node:fs'
import { kit } from '../base/kit.ts'
import type { Side } from '../base/side.ts'
import type { AtEnd } from '../base/tool.ts'

const STORE = new URL('./etcd-store.ts', import.meta.url).href
const MEMBERS = 3

export async function etcdSide(atEnd: AtEnd, dir: string): Promise<Side> {
  mkdirSync(dir, { recursive: true })
  const { addresses, pids, close } = await (await kit()).startEtcd(MEMBERS, { parent: dir, detached: true })
  atEnd(close)
  return {
    name: 'etcd',
    replicas: MEMBERS,
    store: { module: STORE, options: { hosts: addresses.map((address) => `http://${address}`) } },
    watched: pids().map((pid, i) => ({ id: `e${i + 1}`, pid })),
    stop: close,
  }
}
