import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.io.DecoderFactory;

/** Reads one pair of schemas per line, and writes Apache Avro's result for it. `avroJava.ts` describes both lines. */
@SuppressWarnings("deprecation")
class AvroOracle {
  public static void main(String[] args) throws Exception {
    ObjectMapper mapper = new ObjectMapper();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
    for (String line; (line = in.readLine()) != null;) {
      JsonNode pair = mapper.readTree(line);
      ObjectNode result = mapper.createObjectNode();
      Schema reader = parse(pair.get("reader"), result.putObject("reader"));
      Schema writer = parse(pair.get("writer"), result.putObject("writer"));
      if (reader != null && writer != null) {
        compare(reader, writer, result);
        // Each reader has a bug: the fast one with the default [] in a union, the other with a record inside itself.
        JsonNode payloads = pair.get("payloads");
        String error = read(reader, writer, payloads, true);
        if (error != null && read(reader, writer, payloads, false) != null) result.put("unreadable", error);
      }
      out.println(result);
    }
    out.flush();
  }

  static Schema.Parser parserWithReferences(JsonNode source) {
    Schema.Parser parser = new Schema.Parser().setValidateDefaults(false);
    for (JsonNode reference : source.get("references")) parser.parse(reference.get("text").asText());
    return parser;
  }

  static Schema parse(JsonNode source, ObjectNode result) {
    try {
      Schema.Parser parser = parserWithReferences(source);
      List<Schema> referenced = new ArrayList<>(parser.getTypes().values());
      Schema schema = parser.parse(source.get("text").asText());
      String text = schema.toString(referenced, false);
      // A registry cannot store a schema whose printed text does not parse, or has another meaning.
      if (!parserWithReferences(source).parse(text).equals(schema)) throw new AvroRuntimeException("Changed: " + text);
      result.put("text", text);
      return schema;
    } catch (RuntimeException error) {
      result.put("error", error.toString());
      return null;
    }
  }

  static String read(Schema reader, Schema writer, JsonNode payloads, boolean fast) {
    try {
      var datumReader = new GenericDatumReader<Object>(writer, reader, new GenericData().setFastReaderEnabled(fast));
      for (JsonNode payload : payloads) {
        datumReader.read(null, DecoderFactory.get().binaryDecoder(payload.binaryValue(), null));
      }
      return null;
    } catch (Exception | StackOverflowError error) {
      return error.toString();
    }
  }

  static void compare(Schema reader, Schema writer, ObjectNode result) {
    try {
      var found = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities();
      ArrayNode rules = result.putArray("rules");
      for (var reason : found) {
        // If the writer lacks a field whose type is an enum with a default, Java compares the enum with the record.
        boolean unclear = reason.getReaderFragment().getType() == Schema.Type.ENUM
            && reason.getWriterFragment().getType() == Schema.Type.RECORD;
        rules.add(unclear ? "UNCLEAR" : reason.getType().name());
      }
    } catch (AvroRuntimeException error) {
      if (!error.getMessage().contains("matches multiple fields")) throw error;
      result.put("ambiguous", true);
    }
  }
}
