// The table of access has a row for each route and each command, and no other.
import { ROUTES, type RouteRule } from '@coppice/protocol/internal/routes'
import type { Command } from 'commander'
import { expect, test } from 'vitest'
import { pathOf } from '../../../packages/cli/src/convention/line.ts'
import { buildProgram } from '../../../packages/cli/src/program.ts'
import { COMMAND_ROWS, LOCAL_COMMANDS, ROUTE_ROWS } from './access-table.ts'

test('every route has a row', () => {
  expect(Object.keys(ROUTE_ROWS).sort()).toEqual(Object.keys(ROUTES).sort())
})

test('only the routes that need nothing are served without credentials', () => {
  for (const [path, rule] of Object.entries<RouteRule>(ROUTES))
    expect([path, rule.for === 'anybody']).toEqual([path, ROUTE_ROWS[path]?.needs === 'nothing'])
})

test('every command has a row', () => {
  const below = (command: Command): Command[] => command.commands.flatMap((each) => [each, ...below(each)])
  const paths = below(buildProgram())
    .filter(({ commands, registeredArguments }) => commands.length === 0 || registeredArguments.length > 0)
    .map((command) => pathOf(command).join(' '))
    .filter((path) => !path.startsWith('bench ') || path === 'bench put')
  expect([...Object.keys(COMMAND_ROWS), ...LOCAL_COMMANDS].sort()).toEqual(paths.sort())
})
