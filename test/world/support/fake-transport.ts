/** A fake HTTP transport for the Kubernetes client. */
import type { HttpRequest, HttpResponse, Transport } from "../../../provider/adapters/kube/transport";

/** Either a JSON body, which is sent with status 200, or the fields of a response. */
export type FakeResponse = { readonly json: unknown } | Partial<HttpResponse>;

/** Creates a transport that passes each request to `respond` and records it in `requests`. */
export function fakeTransport(
    respond: (request: HttpRequest, url: URL) => FakeResponse,
): Transport & { readonly requests: HttpRequest[] } {
    const requests: HttpRequest[] = [];
    const url = "https://localhost:6443";
    return {
        address: "c1",
        url,
        requests,
        send: async (request) => {
            requests.push(request);
            const response = respond(request, new URL(request.path, url));
            const fields = "json" in response ? { text: JSON.stringify(response.json) } : response;
            return { status: 200, contentType: "application/json", text: "", ...fields };
        },
    };
}
