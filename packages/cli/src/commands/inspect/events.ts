// coppice events: prints the events of all servers in time order.
import { ExitError, EXIT, exitCodeOf } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.ts'
import { httpWayTo } from '../../base/http-way.ts'
import { countOption } from '../../base/options.ts'
import { endWithReader, jsonText, note, onOneLine, paint, print } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { UNKNOWN, knownServers, type KnownServer } from '../../inspection/known-servers.ts'
import { Follower } from '../../events/follow.ts'
import type { SeenEvent } from '../../events/server-events.ts'

const DEFAULT_TIMEOUT_MS = 3_000
const DEFAULT_NEWEST = 100

export function addEvents(program: Command): void {
  program
    .command('events')
    .description('show the events of all servers in time order')
    .option('-f, --follow', 'keep printing new events until Ctrl-C')
    .option('-n, --newest <count>', 'the number of past events to show', countOption(0), DEFAULT_NEWEST)
    .addHelpText(
      'after',
      `
Each server keeps its newest 1,000 events until it restarts; its log has all of them. Times are converted to this host's
clock, which removes the clock skew of the servers. With -o json, each event is one line.

Examples:
  coppice events -n 20
  coppice events -f
  coppice events -o json -n 1000 | jq -r 'select(.name == "leaseLost") | .server'`,
    )
    .action(async (flags: { follow?: boolean; newest: number }, command: Command) => {
      const settings = settingsFor(command)
      endWithReader()
      const json = settings.output === 'json'
      const show = (event: SeenEvent): void => print(json ? jsonLine(event) : line(event))
      const follower = new Follower({ way: await httpWayTo(settings), show, note: (text) => note(onOneLine(text)) })
      const servers = await whoIsThere(settings)
      const { events, silent } = await follower.readAll(servers)
      if (silent.length === servers.length) {
        const { server, error } = silent[0]!
        const code = exitCodeOf(error) === EXIT.auth ? EXIT.auth : EXIT.noQuorum
        throw new ExitError(code, `no server returned its events; ${server.address}: ${(error as Error).message}`)
      }
      for (const event of flags.newest === 0 ? [] : events.slice(-flags.newest)) show(event)
      if (flags.follow === true) return follower.follow(servers, () => whoIsThere(settings))
      for (const { server, error } of silent)
        note(onOneLine(`${server.id} at ${server.address} did not return its events: ${(error as Error).message}`))
    })
}

/**
 * Lists the cluster's servers. If no config server responds, the list contains only the servers that this host knows.
 */
async function whoIsThere(settings: Settings): Promise<readonly KnownServer[]> {
  const view = await withAdmin(settings, DEFAULT_TIMEOUT_MS, (admin) => admin.getGroup()).catch((error: unknown) => {
    if (exitCodeOf(error) === EXIT.auth) throw error
    return undefined
  })
  const known = knownServers(settings, view?.state)
  const servers = known.filter(({ address }, i) => known.findIndex((each) => each.address === address) === i)
  // If the cluster knows none of the addresses that the user gave, those addresses are forwarded ports of servers that
  // are already in the list. Leave them out.
  const isForwarded =
    view !== undefined && servers.filter(({ id }) => id === UNKNOWN).length === settings.config?.length
  return isForwarded ? servers.filter(({ id }) => id !== UNKNOWN) : servers
}

function jsonLine({ atMs, server, name, words, fields }: SeenEvent): string {
  return jsonText({ at: new Date(atMs).toISOString(), server, name, words, fields })
}

function line({ atMs, server, words, name }: SeenEvent): string {
  const text = onOneLine(`${server} ${words}`)
  return `${paint('dim', localTime(atMs))}  ${name === 'error' ? paint('red', text) : text}`
}

/** Formats the local time in a form that sorts correctly. */
function localTime(ms: number): string {
  const at = new Date(ms)
  return new Date(ms - at.getTimezoneOffset() * 60_000).toISOString().slice(0, -1).replace('T', ' ')
}
