/** Reads up to `length` leading bytes. `stream` has the whole input, including those bytes. */
export async function peek(
    input: AsyncIterable<Buffer>,
    length: number,
): Promise<{ head: Buffer; stream: AsyncIterable<Buffer> }> {
    const iterator = input[Symbol.asyncIterator]();
    let buffered = Buffer.alloc(0);
    while (buffered.length < length) {
        const next = await iterator.next();
        if (next.done === true) break;
        buffered = Buffer.concat([buffered, next.value]);
    }
    async function* replayInput(): AsyncGenerator<Buffer> {
        yield buffered;
        yield* { [Symbol.asyncIterator]: () => iterator };
    }
    return { head: buffered.subarray(0, length), stream: replayInput() };
}
