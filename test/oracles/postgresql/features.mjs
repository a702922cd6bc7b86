#!/usr/bin/env node
// Runs Patroni's own acceptance tests against a Coppice cluster in place of etcd.
//
//   node test/oracles/postgresql/features.mjs SOURCE [FEATURE…]
//
// SOURCE is Patroni's source tree in the installed version ("patroni --version"), because packages do not include the
// tests. It needs the Debian packages patroni, postgresql, python3-behave, python3-coverage and python3-psutil.
import { spawn } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { binOfPostgres, giveTo, ownerOfPostgres } from './owner.mjs'

const STAND_IN = `${import.meta.dirname}/etcd.mjs`
const [source, ...named] = process.argv.slice(2)
if (source === undefined) {
  console.error('features: name the directory of Patroni’s source, which has the folder features/')
  process.exit(2)
}
const dir = mkdtempSync(join(tmpdir(), 'patroni-features-'))
const tree = join(dir, 'patroni')
cpSync(source, tree, { recursive: true })
const [bin, TMPDIR] = [join(dir, 'bin'), join(dir, 'tmp')]
for (const each of [bin, TMPDIR]) mkdirSync(each)
// The tests start a program with this name, and pause it to simulate an outage.
writeFileSync(join(bin, 'etcd'), `#!/bin/sh\nexec '${process.execPath}' '${STAND_IN}' "$@"\n`)
chmodSync(join(bin, 'etcd'), 0o755)
const owner = ownerOfPostgres()
giveTo(owner, dir)

const features =
  named.length > 0 ? named : readdirSync(join(tree, 'features')).filter((name) => name.endsWith('.feature'))
const path = [bin, binOfPostgres(), '/usr/bin', process.env.PATH].filter((each) => each !== undefined).join(delimiter)
const env = { ...process.env, PATH: path, PYTHONPATH: tree, HOME: dir, TMPDIR, DCS: 'etcd3', GITHUB_ACTIONS: 'patient' }
const args = ['-m', 'behave', '--no-color', ...features.map((name) => join('features', name))]
const behave = spawn('/usr/bin/python3', args, { cwd: tree, env, stdio: 'inherit', ...owner })
behave.once('error', (error) => console.error(`features: behave cannot be started: ${error.message}`))
behave.once('close', (code) => {
  if (code === 0) rmSync(dir, { recursive: true })
  else console.error(`features: the logs are in ${join(tree, 'features', 'output')}`)
  process.exitCode = code ?? 1
})
