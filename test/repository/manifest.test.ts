// What package.json says of the one package `coppice`, which npm reads before anything is built.
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

interface Manifest {
  readonly dependencies: Readonly<Record<string, string>>
}
const root = new URL('../../', import.meta.url)
const dependenciesOf = (directory: string): [string, string][] =>
  Object.entries((JSON.parse(readFileSync(new URL(`${directory}package.json`, root), 'utf8')) as Manifest).dependencies)

test('the package depends on what its parts depend on', () => {
  const all = readdirSync(new URL('packages', root)).flatMap((name) => dependenciesOf(`packages/${name}/`))
  const foreign = all.filter(([name]) => !name.startsWith('@coppice/'))
  expect(Object.fromEntries(dependenciesOf(''))).toEqual(Object.fromEntries(foreign))
})

test('the package declares the optional peers of its parts', () => {
  const peersOf = (directory: string): object =>
    JSON.parse(readFileSync(new URL(`${directory}package.json`, root), 'utf8')).peerDependenciesMeta ?? {}
  for (const name of readdirSync(new URL('packages', root)))
    expect(peersOf('')).toMatchObject(peersOf(`packages/${name}/`))
})
