// What a process is called, and what it was told when it was started.
import { hostname } from 'node:os'

/** Its name for people: machine and process id. */
export const processName = `${hostname()}/${process.pid}`

/** The variables of its environment. */
export const environment: () => Readonly<Record<string, string | undefined>> = () => process.env
