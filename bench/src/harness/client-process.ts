// The client process of every benchmark. It imports a workload module, and calls its functions for the parent.

export interface Call {
  readonly id: number
  readonly name: string
  readonly args: readonly unknown[]
}
export interface Reply {
  readonly id: number
  readonly result?: unknown
  readonly error?: Pick<Error, 'message' | 'stack'>
}

process.once('disconnect', () => process.exit())
const workload = await import(process.argv[2]!)
// Node keeps the messages that arrive before there is a listener.
process.on('message', async ({ id, name, args }: Call) => {
  try {
    process.send!({ id, result: await workload[name](...args) })
  } catch (error) {
    const { message = String(error), stack } = error as Error
    process.send!({ id, error: { message, stack } })
  }
})
