// The start of a program. Each operation is a new process.
import { redisUrl, settings } from '../context.mjs'
import { inProcess, onRedis } from './peers.mjs'
import { programOf } from './program.mjs'

const throughKeyv = (library, url) =>
  programOf(`
    import { createKeyv } from '${library}'
    const keyv = createKeyv('${url}')
    await keyv.get('key')
    await keyv.disconnect()`)

export const start = [
  {
    name: 'import, connect, get',
    ours: () =>
      programOf(`
        import { connect } from 'coppice'
        const db = await connect('${settings.url}')
        await db.kv.get('key')
        await db.close()`),
    peer: onRedis('ioredis', () =>
      programOf(`
        import { Redis } from 'ioredis'
        const redis = new Redis(${settings.redisPort})
        await redis.get('key')
        redis.disconnect()`),
    ),
  },
  {
    name: 'the same through Keyv',
    ours: () => throughKeyv('coppice/keyv', settings.url),
    peer: onRedis('@keyv/redis', () => throughKeyv('@keyv/redis', redisUrl())),
  },
  {
    name: 'import coppice/machine',
    isLocal: true,
    ours: () => programOf(`import 'coppice'; import 'coppice/machine'`),
    peer: inProcess('coppice and zod', () => programOf(`import 'coppice'; import 'zod'`)),
  },
  {
    name: 'import coppice/mergeable',
    isLocal: true,
    ours: () => programOf(`import 'coppice'; import 'coppice/mergeable'`),
    peer: inProcess('Yjs and ioredis', () => programOf(`import 'yjs'; import 'ioredis'`)),
  },
  {
    name: 'a test file with startEmbedded',
    isLocal: true,
    ours: () =>
      programOf(`
        import { startEmbedded } from 'coppice/embedded'
        const cluster = await startEmbedded()
        await (await cluster.connect()).kv.put('key', 'value')
        await cluster.close()`),
    peer: inProcess('its own redis-server', () =>
      programOf(`
        import { spawn } from 'node:child_process'
        import { once } from 'node:events'
        import { Redis } from 'ioredis'
        const path = '${settings.app}/' + process.pid
        const server = spawn('redis-server', ['--port', '0', '--unixsocket', path, '--save', ''])
        await new Promise((ready) => server.stdout.on('data', (log) => /ready to accept/i.test(log) && ready()))
        const redis = new Redis({ path })
        await redis.set('key', 'value')
        redis.disconnect()
        server.kill('SIGKILL')
        await once(server, 'exit')`),
    ),
  },
]
