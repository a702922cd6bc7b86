// Asks a person at a terminal a question, such as whether to go ahead with a destructive action.
import { createInterface } from 'node:readline/promises'
import { forTerminal } from './terminal.ts'

/** Resolves with true for "y" or "yes". */
export async function confirm(question: string): Promise<boolean> {
  return /^y(es)?$/i.test(await ask(`${question} [y/N]`))
}

/** Resolves with the answer, without surrounding spaces. */
export async function ask(question: string): Promise<string> {
  using terminal = createInterface({ input: process.stdin, output: process.stderr })
  // Ctrl-D and Ctrl-C close the interface without an answer.
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')))
  return (await Promise.race([terminal.question(`${forTerminal(question)} `).catch(() => ''), closed])).trim()
}
