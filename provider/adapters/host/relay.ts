/** Connects scripts on two hosts through this process. Back pressure limits the memory to the SSH channels' windows. */
import { once } from "node:events";
import type { Duplex } from "node:stream";

/** A running script whose standard input and output carry data. */
export interface ScriptStream {
    readonly channel: Duplex;
    /** Rejects if the script fails, or if its connection is lost. */
    readonly success: Promise<void>;
    readonly close: () => void;
}

export interface RelayWatch {
    /** Called with the size of each chunk from the sender. */
    readonly onBytes: (count: number) => void;
    readonly signal: AbortSignal;
}

/** Resolves once both scripts have succeeded. The caller must close both. */
export async function relay(
    sender: ScriptStream,
    receiver: ScriptStream,
    { onBytes, signal }: RelayWatch,
): Promise<void> {
    signal.throwIfAborted();
    // The receiver's input ends only after the sender's success, so that the script that fails first supplies the error.
    const sent = Promise.all([sender.success, once(sender.channel, "end")]).then(() =>
        receiver.channel.unpipe().resume().end(),
    );
    sender.channel.pipe(receiver.channel, { end: false });
    receiver.channel.pipe(sender.channel, { end: false });
    sender.channel.on("data", (chunk: Buffer) => onBytes(chunk.length));
    // A pipe pauses its source when its destination closes, and a paused channel never reports its exit.
    const received = receiver.success.then(() => sender.channel.unpipe().resume());
    await Promise.race([Promise.all([sent, received]), once(signal, "abort")]);
    signal.throwIfAborted();
}
