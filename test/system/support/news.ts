/** Returns the first change that a watch delivers, or the error that ends it. A `sync` may come at any time. */
export async function newsOf(watch: AsyncIterable<{ type: string }>): Promise<unknown> {
  try {
    for await (const event of watch) if (event.type !== 'sync') return event
  } catch (error) {
    return error
  }
  return undefined
}
