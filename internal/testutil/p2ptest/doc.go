// Package p2ptest helps to test code that runs on libp2p hosts, on loopback or in virtual time on a simulated network:
//
//	p2ptest.Simulate(t, func(t *testing.T) {
//		a, b := p2ptest.Host(t), p2ptest.Host(t)
//		p2ptest.NetworkOf(t).SetLink(a.ID(), b.ID(), p2ptest.Link{Delay: 150 * time.Millisecond, BitsPerSecond: 5_000_000})
//		p2ptest.Connect(t, a, b)
//		time.Sleep(time.Hour) // takes no real time
//	})
package p2ptest
