// The task that runs one query. The query reads the frozen state directly, without copy-on-write views.
import type { Millis } from '@coppice/protocol'
import { failed } from './attempt.ts'
import { stateError } from '../data/data.ts'
import { withDefaults } from './defaults.ts'
import { namedIn, parsingQuery, timeLimitOf, type AnyDefinition } from '../definition.ts'
import { BUILT_IN_QUERIES } from '../work/outbox.ts'
import type { MachinePorts } from '../ports.ts'
import { resolveMarks, type MarkedInput } from './marked-input.ts'
import { checkDeterministic, checkSynchronous } from './promises.ts'
import type { RootHolder } from '../root-holder.ts'
import type { Root } from '../root.ts'
import { generatorOf } from '../sources.ts'
import { withLoans } from '../state/loans.ts'
import { Transaction } from '../state/transaction.ts'
import type { Outcome, Task, TaskScope } from '../task.ts'
import { decodeQuery, doneReply, formOf } from '../wire.ts'

export function queryTask(
  request: Uint8Array,
  { now, seed }: { readonly now: Millis; readonly seed: number },
  definition: AnyDefinition,
  holder: RootHolder,
  ports: MachinePorts,
): Task {
  const decode = () => decodeQuery(request, 0, request.length, ports.bytes)
  let unused: ReturnType<typeof decode> | undefined = decode()
  const { form, name } = formOf(unused.name)
  const isRaw = form === 'raw'
  const builtIn = namedIn(BUILT_IN_QUERIES, name)
  const query = builtIn ?? namedIn(definition.queries ?? {}, name)

  const look = (root: Root, scope: TaskScope): Outcome => {
    // In development, the code can be reloaded after the query was validated.
    if (query === undefined) throw stateError('INVALID_ARGUMENT', `the machine has no query ${JSON.stringify(name)}`)
    const { input } = unused ?? decode()
    unused = undefined
    scope.sources = { now, random: generatorOf(ports, scope, seed) }
    checkSynchronous(name, query.look)
    const result = (isRaw ? parsingQuery(name, query) : query).look(
      builtIn === undefined ? root.state : { root, port: ports.bytes },
      form === 'marked'
        ? resolveMarks(query.schema, input as unknown as MarkedInput, ports.guard)
        : withDefaults(isRaw ? undefined : query.schema, input),
      { now },
    )
    const reply = doneReply(result, ports.bytes, builtIn !== undefined)
    checkDeterministic(scope)
    return { reply }
  }

  const attempt = (scope: TaskScope): Outcome => {
    if (ports.isSimulation === true) return findWrite(scope)
    try {
      return withLoans(() => look(holder.root, scope)) ?? findWrite(scope)
    } catch (thrown) {
      // An error from the JavaScript engine may mean that the query tried to write to the frozen state.
      return ports.guard.isEngineError(thrown) ? findWrite(scope) : failed(thrown, task, scope, ports)
    }
  }

  /**
   * Runs the query on drafts (copy-on-write views), which report a write with a clear error. They are slow, but they also
   * detect the writes of code outside strict mode, which a frozen object ignores.
   */
  const findWrite = (scope: TaskScope): Outcome => {
    const transaction = new Transaction(holder.root, `query ${name}`)
    try {
      const outcome = look(transaction.root.view as Root, scope)
      transaction.detectWrites()
      transaction.detectBypasses()
      return outcome
    } catch (thrown) {
      return failed(thrown, task, scope, ports)
    } finally {
      transaction.close()
    }
  }

  const retryKey = (): string => `query ${name} ${ports.bytes.crc32(request, 0, request.length)}`
  const task = { name, index: undefined, part: 0, limitMs: timeLimitOf(definition), retryKey, attempt }
  return task
}
