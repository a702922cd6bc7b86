// A secured host with the groups, the facts and the callers of the table of access.
import { join } from 'node:path'
import { connectAdmin } from '@coppice/clerk'
import { tokenFingerprint } from '@coppice/protocol/internal/helpers'
import { Credentials, openHttp, secureConnect, secureDial, textOf, tokenHash, type Trust } from '@coppice/runtime'
import { connect } from '@coppice/vkv'
import { expect } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { CALLERS, GROUPS, mayKnow, type CallerName, type Fact, type Group, type Row } from './access-table.ts'

const ALL = ['read', 'write', 'lock', 'admin'] as const

export type Site = Awaited<ReturnType<typeof startSite>>

/** `cleanups` gets all that must be ended, also if the start fails. */
export async function startSite(cleanups: AsyncDisposableStack) {
  const host = cleanups.adopt(new Host(), (each) => each.remove())
  const config = await freeAddress()
  const replica = config.replace(/\d+$/, (port) => String(Number(port) + 10))
  const { url, token: operator } = JSON.parse(await host.start(['init', '--listen', config, '-o', 'json']))
  expect(await host.coppice(['group', 'create', 'payroll', '--timeout', '60s'])).toMatchObject({ code: 0 })
  const credentialsOf = (id: string) => Credentials.open(join(host.dataDir, id))!
  const trust = { ca: credentialsOf('c1').roots }
  const [main, payroll] = GROUPS.map((group) => {
    const options = { ...trust, group, timeout: '60s' } as const
    return cleanups.use(connectAdmin([config], options, secureDial({ credentials: credentialsOf('c1') }))).tokens
  })
  const create = async (tokens: typeof main, wanted: Parameters<NonNullable<typeof main>['create']>[0]) =>
    (await tokens!.create(wanted)).secret

  const markers = {} as Record<Group, Record<Fact, string[]>>
  const sessions = {} as Record<Group, number>
  for (const group of GROUPS) {
    const tokens = group === 'main' ? main : payroll
    const token = await create(tokens, { id: `${group}-token`, scopes: ALL })
    await create(tokens, { id: 'spare', scopes: ['read'] })
    const db = cleanups.adopt(await connect(url, { group, token, timeout: '60s' }), (each) => each.close())
    await db.kv.put(`${group}-key`, `${group}-value`)
    await db.quotas.set(`${group}-quota/`, '1MiB')
    const session = await db.session({ ttl: '1h' })
    sessions[group] = session.id
    await db.lock(`${group}-lock`, { ttl: '1h' })
    const queue = db.queue(`${group}-queue`, { attempts: 1 })
    await queue.enqueue(`${group}-payload`, { id: `${group}-job` })
    const worker = queue.work(() => Promise.reject(new Error(`${group}-error`)))
    await until('a dead job', async () => (await queue.counts()).dead === 1)
    await worker.close()
    const named = (...kinds: string[]): string[] => kinds.map((kind) => `${group}-${kind}`)
    markers[group] = {
      data: named('key', 'value', 'job', 'payload', 'error'),
      locks: named('lock'),
      names: named('queue', 'quota'),
      tokens: named('token'),
      clients: [tokenFingerprint(tokenHash(token))],
    }
  }

  const etcd = async (path: string, question: object, token: string | undefined = operator) => {
    const headers = path === 'authenticate' ? {} : { authorization: token! }
    const dial = (address: string) => secureConnect(address, trust)
    const response = await openHttp(replica, `/v3/auth/${path}`, dial, AbortSignal.timeout(60_000), {
      question,
      headers,
    })
    const body = await textOf(response)
    expect([path, response.statusCode, body]).toEqual([path, 200, body])
    return JSON.parse(body)
  }
  const userWith = async (name: string, perm?: object): Promise<string> => {
    const login = { name, password: `password of ${name}` }
    await etcd('role/add', { name })
    if (perm !== undefined) await etcd('role/grant', { name, perm })
    await etcd('user/add', login)
    await etcd('user/grant', { user: name, role: name })
    return (await etcd('authenticate', login)).token
  }
  const inBoth = async (id: string): Promise<string> =>
    create(payroll, { id, scopes: ['read'], secret: await create(main, { id, scopes: ['read'] }) })
  const tokens: Record<CallerName, string | undefined> = {
    stranger: undefined,
    revoked: await create(main, { id: 'revoked', scopes: ALL }),
    expired: await create(main, { id: 'expired', scopes: ALL, expiresIn: 1 }),
    join: await create(main, { scopes: ['join'] }),
    metrics: await create(main, { scopes: ['metrics'] }),
    read: await create(main, { scopes: ['read'] }),
    write: await create(main, { scopes: ['write'] }),
    lock: await create(main, { scopes: ['lock'] }),
    prefixed: await create(main, { scopes: ['read', 'write', 'lock'], prefixes: ['shop/'] }),
    user: await userWith('shop', { permType: 'READWRITE', key: btoa('shop/'), range_end: btoa('shop0') }),
    root: await userWith('root'),
    admin: await create(main, { scopes: ALL }),
    operator,
    payroll: await create(payroll, { scopes: ALL }),
    both: await inBoth('both'),
    'revoked in payroll': await inBoth('revoked-there'),
    replica: undefined,
    config: undefined,
  }
  await main!.revoke('revoked')
  await payroll!.revoke('revoked-there')
  await until('the expiry', async () => (await main!.list()).find(({ id }) => id === 'expired')!.expiresInMs === 0)

  return {
    host,
    url: url as string,
    addresses: { config, replica },
    sessions,
    tokens,
    trustOf: (name: CallerName): Trust =>
      name === 'replica' || name === 'config' ? { credentials: credentialsOf(`${name[0]}1`) } : trust,
    /** The facts in a reply, as text or in hexadecimal. What the request has named is no news. */
    factsIn(reply: string, request: string): { group: Group; fact: Fact }[] {
      const isIn = (text: string, marker: string) =>
        [marker, Buffer.from(marker).toString('hex')].some((form) => text.includes(form))
      return GROUPS.flatMap((group) =>
        Object.entries(markers[group])
          .filter(([, all]) => all.some((marker) => isIn(reply, marker) && !isIn(request, marker)))
          .map(([fact]) => ({ group, fact: fact as Fact })),
      )
    },
  }
}

/** The differences between a row and the facts that a caller has got from `group`. */
export function wrongFacts(name: CallerName, group: Group, row: Row, found: ReturnType<Site['factsIn']>): string[] {
  const { reveals = [] } = row
  const extra = found.filter((each) => !reveals.includes(each.fact) || !mayKnow(CALLERS[name], each.group, each.fact))
  // A server gets all, which shows that the row's request would find a leak.
  const missing = reveals.filter(
    (fact) => name === 'config' && !found.some((each) => each.group === group && each.fact === fact),
  )
  return [...extra.map((each) => `reveals ${each.fact} of ${each.group}`), ...missing.map((fact) => `lacks ${fact}`)]
}
