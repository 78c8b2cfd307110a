/** Issues X.509 certificates for tests. */
import "reflect-metadata";
import { webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const HOUR = 3_600_000;
const YEAR = 365 * 24 * HOUR;

export interface KeyPair {
    readonly cert: string;
    readonly key: string;
}

interface Validity {
    readonly notBefore: Date;
    readonly notAfter: Date;
}

/** An in-memory certificate authority. */
export class TestCa {
    private serial = 1;

    private constructor(
        private readonly authority: x509.X509Certificate,
        private readonly keys: webcrypto.CryptoKeyPair,
    ) {}

    /** Creates a CA that is signed by `parent`, or self-signed by default. */
    static async create(name = "kubernetes-ca", parent?: TestCa): Promise<TestCa> {
        const keys = await newKeys();
        const authority = await x509.X509CertificateGenerator.create({
            ...defaultValidity(),
            serialNumber: "01",
            subject: `CN=${name}`,
            issuer: parent?.authority.subject ?? `CN=${name}`,
            publicKey: keys.publicKey,
            signingKey: (parent?.keys ?? keys).privateKey,
            signingAlgorithm: ALGORITHM,
            extensions: [
                new x509.BasicConstraintsExtension(true, undefined, true),
                new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
                await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
            ],
        });
        return new TestCa(authority, keys);
    }

    get cert(): string {
        return this.authority.toString("pem");
    }

    /**
     * Issues a certificate for both server and client use, as k0s does. Example subject: `O=system:masters, CN=admin`.
     */
    async issue(subject: string, names: readonly string[] = [], dates: Partial<Validity> = {}): Promise<KeyPair> {
        const keys = await newKeys();
        this.serial += 1;
        const cert = await x509.X509CertificateGenerator.create({
            ...defaultValidity(),
            ...dates,
            serialNumber: this.serial.toString(16).padStart(4, "0"),
            subject,
            issuer: this.authority.subject,
            publicKey: keys.publicKey,
            signingKey: this.keys.privateKey,
            signingAlgorithm: ALGORITHM,
            extensions: [
                new x509.ExtendedKeyUsageExtension([
                    x509.ExtendedKeyUsage.serverAuth,
                    x509.ExtendedKeyUsage.clientAuth,
                ]),
                ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names.map(alternativeName))]),
            ],
        });
        return { cert: cert.toString("pem"), key: await privatePem(keys) };
    }

    /** Signs a PEM certificate request for client use, as kube-controller-manager does. */
    async sign(request: string, seconds: number): Promise<string> {
        const csr = new x509.Pkcs10CertificateRequest(request);
        if (!(await csr.verify())) throw new Error("the request is not signed with its own key");
        this.serial += 1;
        const cert = await x509.X509CertificateGenerator.create({
            notBefore: new Date(),
            notAfter: new Date(Date.now() + seconds * 1000),
            serialNumber: this.serial.toString(16).padStart(4, "0"),
            subject: csr.subjectName.toJSON(),
            issuer: this.authority.subject,
            publicKey: csr.publicKey,
            signingKey: this.keys.privateKey,
            signingAlgorithm: ALGORITHM,
            extensions: [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth])],
        });
        return `${cert.toString("pem")}\n`;
    }
}

function alternativeName(name: string): { readonly type: "ip" | "dns"; readonly value: string } {
    return { type: /^[0-9.]+$/.test(name) ? "ip" : "dns", value: name };
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
    return webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
}

async function privatePem({ privateKey }: webcrypto.CryptoKeyPair): Promise<string> {
    const der = await webcrypto.subtle.exportKey("pkcs8", privateKey);
    return x509.PemConverter.encode(der, "PRIVATE KEY");
}

function defaultValidity(): Validity {
    return { notBefore: new Date(Date.now() - HOUR), notAfter: new Date(Date.now() + YEAR) };
}
