// coppice session: lists and revokes sessions.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import { leaseOfSession } from '@coppice/vkv/internal'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption } from '../../base/options.ts'
import { print, printJson } from '../../base/output.ts'
import { shownName } from '../../kv/show.ts'

const DEFAULT_TIMEOUT_MS = 10_000

export function addSession(program: Command): void {
  const session = program.command('session').description('list and revoke sessions')
  session
    .command('ls')
    .description('list all sessions, oldest first')
    .addHelpText('after', '\nExample:\n  coppice session ls -o json')
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const sessions: object[] = []
      await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        if (settings.output === 'table') print(`${'id'.padStart(12)} ${'ttl'.padStart(10)} ${'keys'.padStart(6)} name`)
        for await (const { id, name, ttlMs, keys } of db.sessions()) {
          if (settings.output === 'json') sessions.push({ id, name, ttlMs, keys })
          else
            print(
              `${String(id).padStart(12)} ${`${ttlMs} ms`.padStart(10)} ${String(keys).padStart(6)} ${shownName(Buffer.from(name))}`,
            )
        }
      })
      if (settings.output === 'json') printJson({ sessions })
    })
  session
    .command('revoke')
    .description('revoke a session and delete the keys bound to it; exit code 3 when it does not exist')
    .argument('[id]', 'the id that "coppice session ls" shows', countOption(1))
    .option('--lease <hex>', 'instead of an id: the ID of an etcd lease, as etcdctl and the dashboard show it')
    .addHelpText(
      'after',
      '\nThe owner of the session notices within a third of its ttl.\n\nExample:\n  coppice session revoke 4711',
    )
    .action(async (given: number | undefined, { lease }: { lease?: string }, command: Command) => {
      if ((given === undefined) === (lease === undefined)) command.error('error: give either an id or --lease')
      const settings = settingsFor(command)
      const { id, revoked } = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const found = given ?? (await sessionOfLease(db, lease!))
        return { id: found, revoked: await db.revokeSession(found) }
      })
      if (settings.output === 'json') printJson({ id, revoked })
      if (!revoked) throw new ExitError(EXIT.notFound, `no session ${id}`)
      if (settings.output === 'table') print(`session ${id} has ended`)
    })
}

async function sessionOfLease(db: Db, lease: string): Promise<number> {
  const wanted = lease.toLowerCase().padStart(16, '0')
  for await (const { id, name } of db.sessions()) if (leaseOfSession(name) === wanted) return id
  throw new ExitError(EXIT.notFound, `no lease ${lease}`)
}
