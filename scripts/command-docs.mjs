// Builds the command's reference from its help: the topics, and then every command.
import { pathOf } from '../packages/cli/src/convention/line.ts'
import { Layout } from '../packages/cli/src/help/layout.ts'
import { TOPICS } from '../packages/cli/src/help/topics.ts'
import { buildProgram } from '../packages/cli/src/program.ts'

const layout = new Layout()
const fenced = (text) => `\`\`\`text\n${text}\n\`\`\``
const titleOf = (command) => `coppice ${pathOf(command).join(' ')}`
const linkTo = (command) => `[\`${command.name()}\`](#${titleOf(command).replaceAll(' ', '-')})`

function sectionsOf(command, level) {
  // All workloads of the benchmark have the same help.
  const below = command.commands.filter((each) => command.name() !== 'bench' || each.name() === 'put')
  const own = `${'#'.repeat(level)} ${titleOf(command)}\n\n${fenced(layout.ownHelp(command))}`
  return [own, ...below.flatMap((each) => sectionsOf(each, level + 1))]
}

export function commandReference() {
  const program = buildProgram()
  const commands = layout.visibleCommands(program)
  const index = [...Map.groupBy(commands, (command) => command.helpGroup())].map(
    ([heading, each]) => `- **${heading}:** ${each.map(linkTo).join(', ')}`,
  )
  const topics = [...TOPICS].filter(([name]) => name !== 'commands')
  return [
    '# The command',
    '<!-- Generated from the help in packages/cli by "npm run docs:tables". Do not edit. -->',
    'This page has all that `coppice help COMMAND` and `coppice help TOPIC` print.',
    index.join('\n'),
    ...topics.map(([, { title, text }]) => `## ${title}\n\n${fenced(text(program, layout))}`),
    ...commands.flatMap((command) => sectionsOf(command, 2)),
  ].join('\n\n')
}
