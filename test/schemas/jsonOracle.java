import com.github.erosb.jsonsKema.IJsonValue;
import com.github.erosb.jsonsKema.JsonParser;
import com.github.erosb.jsonsKema.SchemaClient;
import com.github.erosb.jsonsKema.SchemaLoader;
import com.github.erosb.jsonsKema.SchemaLoaderConfig;
import com.github.erosb.jsonsKema.Validator;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;
import org.everit.json.schema.ValidationException;
import org.json.JSONObject;
import org.json.JSONTokener;

/** Reads one pair of schemas with values per line, and finds a value that only the writer accepts. */
class JsonOracle {
  public static void main(String[] args) throws Exception {
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = in.readLine()) != null;) {
      JSONObject pair = new JSONObject(line);
      JSONObject result = new JSONObject().put("written", 0);
      try {
        Predicate<String> reader = validator(pair.getJSONObject("reader"), pair.getBoolean("modern"));
        Predicate<String> writer = validator(pair.getJSONObject("writer"), pair.getBoolean("modern"));
        for (Object value : pair.getJSONArray("values")) {
          if (!writer.test((String) value)) continue;
          result.increment("written");
          if (!reader.test((String) value)) result.put("rejected", value);
        }
      } catch (RuntimeException | StackOverflowError error) {
        result.put("error", error.toString());
      }
      System.out.println(result);
    }
  }

  /** Keeps the validators from downloading anything. json-sKema asks for the meta-schema, which it does not need. */
  static InputStream open(Map<URI, String> references, URI uri) {
    return new ByteArrayInputStream(("json-schema.org".equals(uri.getHost()) ? "{}" : references.get(uri)).getBytes());
  }

  /** Confluent's serializers use json-sKema since draft 2019-09, and everit before. */
  static Predicate<String> validator(JSONObject source, boolean modern) {
    Map<URI, String> references = new HashMap<>();
    for (Object one : source.getJSONArray("references")) {
      references.put(URI.create(((JSONObject) one).getString("name")), ((JSONObject) one).getString("text"));
    }
    String text = source.getString("text");
    if (modern) {
      SchemaClient client = new SchemaClient() {
        public InputStream get(URI uri) {
          return open(references, uri);
        }

        public IJsonValue getParsed(URI uri) {
          return new JsonParser(get(uri), uri).parse();
        }
      };
      var config = new SchemaLoaderConfig(client, URI.create("mem://input"));
      var schema = new SchemaLoader(new JsonParser(text).parse(), config).load();
      return value -> Validator.forSchema(schema).validate(new JsonParser(value).parse()) == null;
    }
    var loader = org.everit.json.schema.loader.SchemaLoader.builder().draftV7Support().schemaJson(new JSONObject(text));
    loader.schemaClient(uri -> open(references, URI.create(uri)));
    references.forEach((name, one) -> loader.registerSchemaByURI(name, new JSONObject(one)));
    var schema = loader.build().load().build();
    return value -> {
      try {
        schema.validate(new JSONTokener(value).nextValue());
        return true;
      } catch (ValidationException rejection) {
        return false;
      }
    };
  }
}
