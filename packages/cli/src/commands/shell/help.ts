// coppice help: prints the overview, the help of a command, or a topic.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { print } from '../../base/output.ts'
import { readLine } from '../../convention/line.ts'
import { Layout } from '../../help/layout.ts'
import { overview, TOPICS } from '../../help/topics.ts'

export function addHelp(program: Command): void {
  const topics = [...TOPICS.keys()].join(', ')
  program
    .command('help')
    .description('describe a command or a topic')
    .argument('[name...]', `a command, such as "kv get", or one of the topics: ${topics}`)
    .action((words: string[]) => {
      const topic = TOPICS.get(words.join(' '))
      const { command, operands } = readLine(program, words)
      if (topic !== undefined) {
        const layout = new Layout()
        layout.prepareContext({ helpWidth: process.stdout.columns })
        print(topic.text(program, layout))
      } else if (command === program && operands.length > 0)
        throw new ExitError(EXIT.usage, `there is no such command or topic; the topics are ${topics}`)
      else command.outputHelp()
    })
  // Subcommands inherit this setting when they are created, so this command must be added last.
  program.configureHelp({ formatHelp: (_program, layout) => overview(program, layout as Layout) })
}
