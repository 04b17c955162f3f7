package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// A setting describes one direction between two hosts.
type setting struct {
	From, To int
	Delay    float64 // In seconds.
	Loss     float64
	MTU      int // 0: none.
}

type packet struct {
	due   time.Time
	bytes []byte
}

type wire struct {
	setting atomic.Pointer[setting]
	queue   chan packet
}

func openTun(name string) *os.File {
	fd := must(unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK, 0))
	request := must(unix.NewIfreq(name))
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	must(0, unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	return os.NewFile(uintptr(fd), name)
}

func (w *wire) deliver(device *os.File) {
	for p := range w.queue {
		time.Sleep(time.Until(p.due))
		device.Write(p.bytes)
	}
}

// The last byte of a host's IPv4 address is its number, counted from 1.
func route(device *os.File, wires []wire) {
	for {
		bytes := make([]byte, 1500)
		size, _ := device.Read(bytes)
		to := int(bytes[19]) - 1
		if bytes[0]>>4 != 4 || to < 0 || to >= len(wires) {
			continue
		}
		s := wires[to].setting.Load()
		if rand.Float64() >= s.Loss && (s.MTU == 0 || size <= s.MTU) {
			wires[to].queue <- packet{time.Now().Add(time.Duration(s.Delay * 1e9)), bytes[:size]}
		}
	}
}

// Joins the devices tun0 and following, and applies the settings on standard input until that ends.
func runNetwork(hosts int) {
	devices := make([]*os.File, hosts)
	for i := range devices {
		devices[i] = openTun(fmt.Sprint("tun", i))
	}
	wires := make([][]wire, hosts)
	for from := range wires {
		wires[from] = make([]wire, hosts)
		for to := range hosts {
			w := &wires[from][to]
			w.setting.Store(&setting{})
			w.queue = make(chan packet, 8192)
			go w.deliver(devices[to])
		}
		go route(devices[from], wires[from])
	}
	fmt.Println("ready")
	for input := json.NewDecoder(os.Stdin); ; {
		var s setting
		if input.Decode(&s) != nil {
			return
		}
		wires[s.From][s.To].setting.Store(&s)
	}
}
