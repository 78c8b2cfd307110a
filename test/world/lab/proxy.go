// Stands in for Envoy, whose image the lab cannot pull: forwards to the API servers that k0s lists in Envoy's configuration.
package main

import (
	"io"
	"log"
	"net"
	"os"
	"regexp"
	"time"
)

var endpoint = regexp.MustCompile(`address: "([^"]+)",?\s+port_value: (\d+)`)

// The endpoints in a file that have the same port as its first, which is the API server's.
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

func main() {
	listener, err := net.Listen("tcp", endpoints("envoy.yaml")[0])
	for err == nil {
		var client net.Conn
		if client, err = listener.Accept(); err == nil {
			go forward(client)
		}
	}
	log.Fatal(err)
}
