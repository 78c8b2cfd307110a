// Stands in for Envoy, whose image the lab cannot pull: forwards to the API servers that k0s lists in Envoy's configuration.
package main

import (
	"context"
	"io"
	"log"
	"net"
	"os"
	"regexp"
	"syscall"
	"time"
)

var endpoint = regexp.MustCompile(`address: "([^"]+)",?\s+port_value: (\d+)`)

// Returns the endpoints in a file that have the same port as the first endpoint, which is the API server's port.
func endpoints(file string) (found []string) {
	text, err := os.ReadFile("/etc/envoy/" + file)
	if err != nil {
		log.Fatal(err)
	}
	all := endpoint.FindAllStringSubmatch(string(text), -1)
	for _, match := range all {
		if match[2] == all[0][2] {
			found = append(found, net.JoinHostPort(match[1], match[2]))
		}
	}
	return found
}

func forward(client net.Conn) {
	defer client.Close()
	for _, address := range endpoints("cds.yaml") {
		if server, err := net.DialTimeout("tcp", address, time.Second); err == nil {
			go func() {
				io.Copy(server, client)
				server.Close()
			}()
			io.Copy(client, server)
			return
		}
	}
}

// SO_REUSEPORT on Linux. Envoy sets it, so it starts while the balancer that it replaces still listens.
const reusePort = 15

func sharePort(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, reusePort, 1) })
}

func main() {
	config := net.ListenConfig{Control: sharePort}
	listener, err := config.Listen(context.Background(), "tcp", endpoints("envoy.yaml")[0])
	for err == nil {
		var client net.Conn
		if client, err = listener.Accept(); err == nil {
			go forward(client)
		}
	}
	log.Fatal(err)
}
