// The commands of the page "Grove and Coppice" work as printed. The examples and demos have tests of their own.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand, runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const [table, parts] = readFileSync(join(root, 'docs/grove.md'), 'utf8').split('```sh') as [string, string]
const commandsIn = (text: string) => text.match(/(?<=npx coppice )[^`&\n]+/g)!.map((line) => line.trim().split(' '))

test('each command of the table succeeds on a dev cluster', async () => {
  const dev = Host.dev()
  onTestFinished(() => dev.remove())
  await dev.start()
  for (const args of commandsIn(table)) expect(await dev.coppice(args), args.join(' ')).toMatchObject({ code: 0 })
})

test('the bank and the locks run on separately started servers', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'coppice-grove-'))
  const kills: (() => void)[] = []
  const servers = commandsIn(parts).map((args) =>
    runCommand(args, { cwd, onStarted: (child) => void kills.push(() => child.kill('SIGKILL')) }),
  )
  onTestFinished(async () => {
    for (const kill of kills) kill()
    await Promise.all(servers)
    rmSync(cwd, { recursive: true })
  })
  const clients = parts.match(/(?<=^node ).*/gm)!
  expect(clients).toHaveLength(2)
  for (const line of clients) expect(await runNode(line.split(' '), { cwd: root }), line).toMatchObject({ code: 0 })
})
