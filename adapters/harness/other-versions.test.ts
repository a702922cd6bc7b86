// Each adapter rejects a version of its library that it does not support, with an error that names the version.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { afterAll, describe, expect, test } from 'vitest'
import { oldestOf, projectWith } from './versions.ts'

const db = await connect()
afterAll(() => db.close())

/** The library, a version that is too new, one that is just too old, and how to make the adapter. */
const ADAPTERS = {
  agenda: ['agenda', '7.0.0', '6.1.9', ({ CoppiceBackend }) => new CoppiceBackend(db)],
  'express-rate-limit': ['express-rate-limit', '9.0.0', '6.11.2', ({ CoppiceStore }) => new CoppiceStore(db)],
  'express-session': ['express-session', '2.0.0', '1.9.3', ({ CoppiceStore }) => new CoppiceStore(db)],
  keyv: ['keyv', '7.0.0', '5.2.0', ({ KeyvCoppice }) => new KeyvCoppice(db)],
  langgraph: ['@langchain/langgraph-checkpoint', '2.0.0', '1.1.6', ({ CoppiceSaver }) => new CoppiceSaver(db)],
  nestjs: ['@nestjs/core', '13.0.0', '9.4.3', ({ CoppiceModule }) => CoppiceModule.forRoot({ url: db })],
  'node-cron': ['node-cron', '5.0.0', '4.3.0', ({ CoppiceRunCoordinator }) => new CoppiceRunCoordinator(db)],
  'rate-limiter-flexible': [
    'rate-limiter-flexible',
    '12.0.0',
    '4.0.1',
    ({ RateLimiterCoppice }) => new RateLimiterCoppice({ storeClient: db, points: 1, duration: 1 }),
  ],
  unstorage: ['unstorage', '2.0.0-alpha.8', '1.1.5', (module) => module.default({ url: db })],
  verrou: ['@verrou/core', '0.6.0', '0.4.0', ({ CoppiceStore }) => new CoppiceStore({ url: db })],
}
const libraries = Object.values(ADAPTERS).map(([library]) => [library, library])
const { dir, load } = await projectWith(Object.fromEntries(libraries))

describe('unsupported versions', () => {
  test.each(Object.entries(ADAPTERS))('%s rejects them by name', async (name, [library, newer, older, make]) => {
    const adapter = await load(`coppice/${name}`)
    expect(make(adapter)).toBeDefined()
    const file = join(dir, 'node_modules', library, 'package.json')
    const manifest = readFileSync(file, 'utf8')
    for (const version of [newer, older, '0.0.1']) {
      writeFileSync(file, JSON.stringify({ ...JSON.parse(manifest), version }))
      expect(() => make(adapter)).toThrow(`${library} ${version} is installed`)
    }
    writeFileSync(file, JSON.stringify({ ...JSON.parse(manifest), version: oldestOf(library).version }))
    expect(make(adapter)).toBeDefined()
    writeFileSync(file, manifest)
  })

  test.each(Object.entries(ADAPTERS))('%s states the oldest version that is tested', (name, [library]) => {
    const read = (path: string) => readFileSync(join(import.meta.dirname, '..', path), 'utf8')
    const { version } = oldestOf(library)
    expect(/[\d.]+/.exec(JSON.parse(read(`${name}/package.json`)).peerDependencies[library])[0]).toBe(version)
    const row = read('../docs/guide/adapters/README.md')
      .split('\n')
      .find((line) => line.startsWith(`| [\`coppice/${name}\`]`))
    expect(row.split('|')[3].trim()).toBe(version)
  })
})
