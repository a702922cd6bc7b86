// coppice version: prints the version of this program.
import type { Command } from 'commander'
import { isJsonWanted, print, printJson } from '../../base/output.ts'

export function addVersion(program: Command): void {
  program
    .command('version')
    .description('print the version of this program')
    .action(() => {
      const version = program.version()!
      if (isJsonWanted(program.opts())) printJson({ version })
      else print(version)
    })
}
