// The outcome of a call, in the form in which it is compared.

/** Errors are compared by their codes, because messages may be reworded. */
export async function outcomeOf(work) {
  try {
    return { value: { result: await work() } }
  } catch (error) {
    return { value: { error: error.code ?? error.name }, note: error.message }
  }
}
