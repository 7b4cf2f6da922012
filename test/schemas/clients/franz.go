// The registry client and the framing of franz-go. It has no codecs, so hamba/avro, protocompile and encoding/json
// encode the values with the schemas that the registry returns. schemaClients.ts describes the input and the output.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

type step struct {
	Schema string
	Value  json.RawMessage
}

type job struct {
	Topic, Message string
	Type           sr.SchemaType
	Header         bool
	Steps          []step
	Reference      *struct{ Name, Schema string }
}

// The Go type of every Avro value. An Avro encoder needs the types that JSON numbers lack.
type order struct {
	ID       string         `avro:"id" json:"id"`
	Note     *string        `avro:"note" json:"note,omitempty"`
	Count    int64          `avro:"count" json:"count,omitempty"`
	Price    float64        `avro:"price" json:"price,omitempty"`
	State    string         `avro:"state" json:"state,omitempty"`
	Tags     []string       `avro:"tags" json:"tags,omitempty"`
	Stock    map[string]int `avro:"stock" json:"stock,omitempty"`
	Customer map[string]any `avro:"customer" json:"customer,omitempty"`
}

var (
	ctx      = context.Background()
	framing  sr.ConfluentHeader
	registry = must(sr.NewClient(sr.URLs(os.Args[3])))
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// Returns the function's result, or the error that it panics with.
func attempt(function func() any) (result any) {
	defer func() {
		var response *sr.ResponseError
		failure := recover()
		if err, ok := failure.(error); ok && errors.As(err, &response) {
			result = fmt.Sprint(response.StatusCode, " ", err)
		} else if failure != nil {
			result = fmt.Sprint(failure)
		}
	}()
	return function()
}

func avroSchema(schema sr.Schema) avro.Schema {
	names := &avro.SchemaCache{}
	for _, to := range schema.References {
		must(avro.ParseWithCache(must(registry.SchemaTextByVersion(ctx, to.Subject, to.Version)), "", names))
	}
	return must(avro.ParseWithCache(schema.Schema, "", names))
}

func protoFile(schema sr.Schema) linker.File {
	files := map[string]string{"order.proto": schema.Schema}
	for _, to := range schema.References {
		files[to.Name] = must(registry.SchemaTextByVersion(ctx, to.Subject, to.Version))
	}
	sources := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}
	return must(compiler.Compile(ctx, "order.proto"))[0]
}

func encode(j job, s step) *kgo.Record {
	schema := sr.Schema{Schema: s.Schema, Type: j.Type}
	if to := j.Reference; to != nil {
		created := must(registry.CreateSchema(ctx, to.Name, sr.Schema{Schema: to.Schema, Type: j.Type}))
		schema.References = []sr.SchemaReference{{Name: to.Name, Subject: to.Name, Version: created.Version}}
	}
	created := must(registry.CreateSchema(ctx, j.Topic+"-value", schema))
	payload, index := []byte(s.Value), []int(nil)
	switch j.Type {
	case sr.TypeAvro:
		var value order
		check(json.Unmarshal(s.Value, &value))
		payload = must(avro.Marshal(avroSchema(created.Schema), value))
	case sr.TypeProtobuf:
		found := protoFile(created.Schema).FindDescriptorByName(protoreflect.FullName(j.Message))
		message := dynamicpb.NewMessage(found.(protoreflect.MessageDescriptor))
		check(protojson.Unmarshal(s.Value, message))
		payload = must(proto.Marshal(message))
		for ; found.Parent() != nil; found = found.Parent() {
			index = append([]int{found.Index()}, index...)
		}
	}
	if j.Header {
		header := kgo.RecordHeader{Key: "__value_schema_id", Value: must(framing.AppendEncodeGUID(nil, created.GUID, index))}
		return &kgo.Record{Topic: j.Topic, Value: payload, Headers: []kgo.RecordHeader{header}}
	}
	return &kgo.Record{Topic: j.Topic, Value: append(must(framing.AppendEncode(nil, created.ID, index)), payload...)}
}

func decode(record *kgo.Record) any {
	framed := record.Value
	if len(record.Headers) > 0 {
		framed = slices.Concat(record.Headers[0].Value, framed)
	}
	id, guid, payload, err := framing.DecodeIDOrGUID(framed)
	check(err)
	var schema sr.Schema
	if guid == "" {
		schema = must(registry.SchemaByID(ctx, id))
	} else {
		schema = must(registry.SchemaByGUID(ctx, guid)).Schema
	}
	switch schema.Type {
	case sr.TypeAvro:
		var value order
		check(avro.Unmarshal(avroSchema(schema), payload, &value))
		return value
	case sr.TypeProtobuf:
		index, payload, err := framing.DecodeIndex(payload, 0)
		check(err)
		found := protoFile(schema).Messages().Get(index[0])
		for _, position := range index[1:] {
			found = found.Messages().Get(position)
		}
		message := dynamicpb.NewMessage(found)
		check(proto.Unmarshal(payload, message))
		return json.RawMessage(must(protojson.Marshal(message)))
	}
	return json.RawMessage(payload)
}

func main() {
	var jobs []job
	check(json.NewDecoder(os.Stdin).Decode(&jobs))
	kafka := must(kgo.NewClient(kgo.SeedBrokers(os.Args[2])))
	defer kafka.Close()
	results := map[string][]any{}
	for _, j := range jobs {
		if os.Args[1] == "read" {
			kafka.AddConsumeTopics(j.Topic)
			continue
		}
		for _, s := range j.Steps {
			results[j.Topic] = append(results[j.Topic], attempt(func() any {
				check(kafka.ProduceSync(ctx, encode(j, s)).FirstErr())
				return "written"
			}))
		}
	}
	for count := 0; os.Args[1] == "read" && count < 2*len(jobs); {
		fetches := kafka.PollFetches(ctx)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			results[record.Topic] = append(results[record.Topic], attempt(func() any { return decode(record) }))
			count++
		}
	}
	for _, j := range jobs {
		check(json.NewEncoder(os.Stdout).Encode(results[j.Topic]))
	}
}
