package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// A Disk is the library's StableStore, LogStore and SnapshotStore. Each write is durable at once,
// and the exported fields survive a crash.
type Disk struct {
	Numbers map[string]uint64
	Values  map[string][]byte
	Log     map[uint64]*raft.Log
	Latest  *File // the snapshot with the highest index
	written *File // the snapshot that was written last, which may be an older one
	host    *Host
	lock    sync.Mutex
}

func openDisk(host *Host, raw []byte) *Disk {
	d := &Disk{Numbers: map[string]uint64{}, Values: map[string][]byte{}, Log: map[uint64]*raft.Log{}, host: host}
	if raw != nil {
		check(json.Unmarshal(raw, d))
	}
	return d
}

func read[T any](d *Disk, get func() T) T {
	d.lock.Lock()
	defer d.lock.Unlock()
	return get()
}

// write makes a change, and emits the whole disk.
func (d *Disk) write(change func()) error {
	d.lock.Lock()
	defer d.lock.Unlock()
	change()
	var logs []*raft.Log
	for _, index := range d.indexes() {
		logs = append(logs, d.Log[index])
	}
	term := d.Numbers["CurrentTerm"]
	saved := Object{"current_term": shift(term), "log": showEntries(logs...), "raw": must(json.Marshal(d))}
	if vote := d.Values["LastVoteCand"]; vote != nil && d.Numbers["LastVoteTerm"] == term {
		saved["voted_for"] = number(raft.ServerID(vote))
	}
	if d.Latest != nil {
		saved["snapshot"] = json.RawMessage(d.Latest.Data)
	}
	d.host.emit("save", Object{"saved": saved})
	return nil
}

func (d *Disk) Set(key, value []byte) error {
	return d.write(func() { d.Values[string(key)] = value })
}

func (d *Disk) Get(key []byte) ([]byte, error) {
	return read(d, func() []byte { return d.Values[string(key)] }), nil
}

func (d *Disk) SetUint64(key []byte, value uint64) error {
	return d.write(func() { d.Numbers[string(key)] = value })
}

func (d *Disk) GetUint64(key []byte) (uint64, error) {
	return read(d, func() uint64 { return d.Numbers[string(key)] }), nil
}

func (d *Disk) indexes() []uint64 { return slices.Sorted(maps.Keys(d.Log)) }

// FirstIndex and LastIndex return 0 for an empty log.
func (d *Disk) FirstIndex() (uint64, error) { return append(read(d, d.indexes), 0)[0], nil }
func (d *Disk) LastIndex() (uint64, error)  { return slices.Max(append(read(d, d.indexes), 0)), nil }

func (d *Disk) GetLog(index uint64, log *raft.Log) error {
	found := read(d, func() *raft.Log { return d.Log[index] })
	if found == nil {
		return raft.ErrLogNotFound
	}
	*log = *found
	return nil
}

func (d *Disk) StoreLog(log *raft.Log) error { return d.StoreLogs([]*raft.Log{log}) }

func (d *Disk) StoreLogs(logs []*raft.Log) error {
	return d.write(func() {
		for _, log := range logs {
			d.Log[log.Index] = log
		}
	})
}

func (d *Disk) DeleteRange(first, last uint64) error {
	return d.write(func() {
		for index := first; index <= last; index++ {
			delete(d.Log, index)
		}
	})
}

func (d *Disk) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &File{disk: d, Meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprint(index), Index: index, Term: term,
		Configuration: members, ConfigurationIndex: membersIndex,
	}}, nil
}

func (d *Disk) List() ([]*raft.SnapshotMeta, error) {
	if latest := read(d, func() *File { return d.Latest }); latest != nil {
		return []*raft.SnapshotMeta{&latest.Meta}, nil
	}
	return nil, nil
}

func (d *Disk) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	for _, file := range read(d, func() []*File { return []*File{d.Latest, d.written} }) {
		if file != nil && file.ID() == id {
			return &file.Meta, io.NopCloser(bytes.NewReader(file.Data)), nil
		}
	}
	return nil, nil, fmt.Errorf("there is no snapshot %s", id)
}

// A File holds a snapshot, which reaches the disk when the file is closed.
type File struct {
	Meta raft.SnapshotMeta
	Data []byte
	disk *Disk
}

func (f *File) ID() string    { return f.Meta.ID }
func (f *File) Cancel() error { return nil }

func (f *File) Write(data []byte) (int, error) {
	f.Data = append(f.Data, data...)
	f.Meta.Size = int64(len(f.Data))
	return len(data), nil
}

func (f *File) Close() error {
	return f.disk.write(func() {
		f.disk.written = f
		if f.disk.Latest == nil || f.Meta.Index >= f.disk.Latest.Meta.Index {
			f.disk.Latest = f
		}
	})
}
