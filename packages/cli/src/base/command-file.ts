// The location of this program, for the child processes that run it again.
import { fileURLToPath } from 'node:url'

/** The file that runs the coppice command. */
export const COMMAND_FILE = fileURLToPath(new URL('../../bin/coppice.js', import.meta.url))
