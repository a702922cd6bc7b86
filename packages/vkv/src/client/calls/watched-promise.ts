// A promise that knows whether anything waits for it, so that an error which no caller will get can be reported elsewhere.

/** `await` calls the `then` of a subclass. */
export class WatchedPromise<T> extends Promise<T> {
  static override get [Symbol.species](): PromiseConstructor {
    return Promise
  }

  isAwaited = false

  // oxlint-disable-next-line unicorn/no-thenable
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true
    return super.then(onValue, onError)
  }

  /** Keeps a rejection from counting as unhandled. */
  silence(): void {
    super.then(undefined, () => undefined)
  }
}
