// Three bare Node processes as one side of a comparison. They show what replication to three disks costs at the least.
import { join } from 'node:path'
import { nextMessage, startScript } from '../base/script.ts'
import type { Side } from '../base/side.ts'
import type { AtEnd } from '../base/tool.ts'

export async function bareSide(atEnd: AtEnd, dir: string): Promise<Side> {
  const start = async (id: string, ...backupPorts: number[]) => {
    const child = startScript(atEnd, new URL('./bare-process.ts', import.meta.url), join(dir, id), ...backupPorts)
    return { id, child, port: await nextMessage<number>(child) }
  }
  const backups = await Promise.all([start('b2'), start('b3')])
  const primary = await start('b1', ...backups.map(({ port }) => port))
  const servers = [primary, ...backups]
  return {
    name: 'bare',
    replicas: servers.length,
    store: { module: new URL('./bare-store.ts', import.meta.url).href, options: { port: primary.port } },
    watched: servers.map(({ id, child }) => ({ id, pid: child.pid! })),
    stop: async () => servers.forEach(({ child }) => child.kill()),
  }
}
