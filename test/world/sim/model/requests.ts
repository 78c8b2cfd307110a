/** The point that every request to a simulated machine passes, so that a test can count the requests and fail some. */

export interface SimRequest {
    /** `dial` is a TCP connection that a host opens for its SSH client. */
    readonly type: "api" | "etcd" | "ssh" | "dial";
    readonly host: string;
    /** The HTTP method and path, etcd's method, the script's name, or the address and port. */
    readonly what: string;
}

/**
 * - `dropped`: the connection ends before the request is served. A dial is refused, and etcd reports an election.
 * - `lost`: the connection ends after the request is served. For a dial, the same as `dropped`.
 * - A number: an API server responds with this status. For other requests, the same as `dropped`.
 */
export type RequestFailure = "dropped" | "lost" | 429 | 500 | 503;

export type Interceptor = (request: SimRequest) => RequestFailure | undefined;

export class Requests {
    private readonly interceptors = new Set<Interceptor>();

    /** Returns a function that removes the interceptor. One that is added during a request sees that request too. */
    intercept(interceptor: Interceptor): () => void {
        this.interceptors.add(interceptor);
        return () => void this.interceptors.delete(interceptor);
    }

    /** The servers call this once for each request. */
    failureOf(request: SimRequest): RequestFailure | undefined {
        for (const interceptor of this.interceptors) {
            const failure = interceptor(request);
            if (failure !== undefined) return failure;
        }
        return undefined;
    }
}
