package main

import (
	"bytes"
	"io"
	"net"
	"os"
	"strings"
	"time"
)

type packet struct {
	arrival time.Time
	payload io.WriterTo
}

// What is written to a delayLine comes out of it after -duration.
type delayLine chan packet

func (line delayLine) Write(data []byte) (int, error) {
	line <- packet{time.Now().Add(*duration), bytes.NewReader(append([]byte{}, data...))}
	return len(data), nil
}

func carry(sender io.Reader, receiver io.WriteCloser) {
	line := make(delayLine, 4096)
	go func() {
		_, _ = io.CopyBuffer(line, sender, make([]byte, 1<<18)) // any error ends the link
		close(line)
	}()
	for next := range line {
		time.Sleep(time.Until(next.arrival))
		_, _ = next.payload.WriteTo(receiver) // the opposite direction notices a broken link
	}
	receiver.Close()
}

func serveLink(listener net.Listener, target string) {
	for {
		dialer, err := listener.Accept()
		must(err)
		if node, err := net.Dial("tcp", target); err == nil {
			go carry(dialer, node)
			go carry(node, dialer)
		} else {
			dialer.Close()
		}
	}
}

// A proxy for each LISTEN=TARGET of -endpoints, until standard input is closed.
func delayLinks() results {
	for _, link := range strings.Split(*endpoints, ",") {
		address, target, _ := strings.Cut(link, "=")
		listener, err := net.Listen("tcp", address)
		must(err)
		go serveLink(listener, target)
	}
	ready()
	_, err := io.Copy(io.Discard, os.Stdin)
	must(err)
	return results{}
}
